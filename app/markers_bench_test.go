//go:build integration

package app_test

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var churnedConversations = flag.Int("conversations", 200_000, "how many conversations BenchmarkDeletedConversations creates and deletes")

// BenchmarkDeletedConversations reports the directory's size and the start-up time with 1,000 conversations:
// before others are created and deleted, within the markers' period, and after it.
func BenchmarkDeletedConversations(b *testing.B) {
	for b.Loop() {
		s := &churnServer{b: b, dir: b.TempDir()}
		s.start()
		s.forEach(1000, func(d *kv.Directory, i int) error {
			return d.Create(b.Context(), directory.Conversation{ID: status.ConversationID(fmt.Sprint("kept-", i)), Owner: "alice"})
		})
		s.report("before")

		began := time.Now()
		s.forEach(*churnedConversations, func(d *kv.Directory, i int) error {
			return createAndDelete(b.Context(), d, status.ConversationID(fmt.Sprintf("deleted-%07d", i)))
		})
		b.Logf("created and deleted %d conversations in %v", *churnedConversations, time.Since(began).Round(time.Second))
		s.report("within the period")

		began = time.Now()
		testkit.Must(b, s.app.ExpireMarkers(b.Context()))
		b.Logf("removed their markers in %v", time.Since(began).Round(time.Millisecond))
		s.report("after the period")
		s.stop()
	}
}

// createAndDelete leaves the marker that the admin service would, without its syncs, purges and pauses.
func createAndDelete(ctx context.Context, d *kv.Directory, id status.ConversationID) error {
	if err := d.Create(ctx, directory.Conversation{ID: id, Owner: "alice"}); err != nil {
		return err
	}
	if err := d.Delete(ctx, id); err != nil {
		return err
	}
	return d.SetCutoff(ctx, id, cutoff.Cutoff{Statuses: 1_000_000, Runs: 1_000_000, Time: time.Now()})
}

type churnServer struct {
	b   *testing.B
	dir string
	app *app.App
}

func (s *churnServer) start() time.Duration {
	opts := app.Options{DataDir: s.dir, HTTP: "127.0.0.1:0", AdminHTTP: "127.0.0.1:0", Metrics: "127.0.0.1:0"}
	opts.Engine.Listen = "127.0.0.1:0"
	var err error
	s.app, err = app.New(opts)
	testkit.Must(s.b, err)
	began := time.Now()
	testkit.Must(s.b, s.app.Start(s.b.Context()))
	return time.Since(began)
}

func (s *churnServer) stop() {
	testkit.Must(s.b, s.app.Stop(context.Background()))
}

func (s *churnServer) forEach(n int, f func(*kv.Directory, int) error) {
	d, err := s.app.UnsyncedDirectory()
	testkit.Must(s.b, err)
	testkit.Must(s.b, d.Start(s.b.Context()))
	defer d.Stop(context.Background())
	callers, ctx := errgroup.WithContext(s.b.Context())
	callers.SetLimit(64)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		callers.Go(func() error { return f(d, i) })
	}
	testkit.Must(s.b, callers.Wait())
}

// report restarts the server three times.
func (s *churnServer) report(phase string) {
	var starts []time.Duration
	for range 3 {
		s.stop()
		starts = append(starts, s.start())
	}
	slices.Sort(starts)
	var onDisk int64
	testkit.Must(s.b, filepath.WalkDir(filepath.Join(s.dir, "streams/jetstream/STATE/streams/KV_directory"), func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if info, err := e.Info(); err == nil && !e.IsDir() {
			onDisk += info.Size()
		}
		return nil
	}))
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	s.b.Logf("%s: %d markers, directory %d KiB, on disk %d KiB, median start %v, heap %d MiB", phase,
		s.app.MarkersInMemory()[0], s.app.BucketBytes("directory")>>10, onDisk>>10, starts[1].Round(time.Millisecond), memory.HeapAlloc>>20)
}
