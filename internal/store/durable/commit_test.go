package durable

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func isDone(r *round) bool {
	synctest.Wait()
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

func TestCallersDuringSyncShareTheNextOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := make(chan error)
		r := rounds{sync: func(context.Context) error { return <-results }}
		first := r.join()
		synctest.Wait()
		second := r.join()
		third := r.join()

		results <- nil
		if !isDone(first) || isDone(second) {
			t.Fatal("a sync must cover exactly those who joined before it began")
		}
		failure := errors.New("input/output error")
		results <- failure
		if !isDone(second) || !isDone(third) || first.err != nil || !errors.Is(third.err, failure) {
			t.Errorf("the results are %v, %v and %v", first.err, second.err, third.err)
		}
	})
}

func TestSyncEndsWhenItsLastCallerHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rounds{sync: func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}}
		running := r.join()
		synctest.Wait()
		r.join().leave()
		first := r.join()
		second := r.join()
		running.leave()
		first.leave()
		if !isDone(running) || isDone(second) {
			t.Fatal("a sync must go on exactly while somebody waits for it")
		}
		second.leave()
	})
}

func TestNewBlocksAreFoundBeyondRemovedOnes(t *testing.T) {
	for name, isWatched := range map[string]bool{"watched": true, "listed": false} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), blocksDir)
			create := func(names ...string) {
				testkit.Must(t, os.MkdirAll(dir, 0o700))
				for _, name := range names {
					testkit.Must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
				}
			}
			create("9.blk", "10.blk", "index.db")
			d, err := openBlockDir(dir)
			testkit.Must(t, err)
			if !isWatched {
				d.close()
				d.watcher = nil
			}
			defer d.close()

			create("11.blk", "12.blk", "12.key", "9.blk.tmp")
			testkit.Must(t, os.Remove(filepath.Join(dir, "11.blk")))
			if added, ok := d.advance(); !ok || !slices.Contains(added, 12) || slices.Min(added) <= 10 {
				t.Errorf("after a gap: %v, %t", added, ok)
			}
			if added, ok := d.advance(); !ok || len(added) > 0 {
				t.Errorf("without a change: %v, %t", added, ok)
			}
			testkit.Must(t, os.RemoveAll(dir))
			create("1.blk")
			if _, ok := d.advance(); ok {
				t.Error("the replacement of the directory went unnoticed")
			}
		})
	}
}
