//go:build integration

package engine_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const statusDir = "jetstream/STATUS/streams/STATUS"

// lateFault makes a file unreadable once nats-server is starting, after the engine's own
// checks. The file becomes a symlink to itself, which not even root can open.
type lateFault struct {
	t *testing.T

	mu              sync.Mutex // guards the fields below
	path, savedPath string
}

func newLateFault(t *testing.T, opts *engine.Options) *lateFault {
	f := &lateFault{t: t}
	opts.Logger = slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelDebug}))
	return f
}

func (f *lateFault) arm(path string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.path, f.savedPath = path, filepath.Join(f.t.TempDir(), "away")
}

func (f *lateFault) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("Starting nats-server")) {
		f.inject()
	}
	return len(line), nil
}

func (f *lateFault) inject() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.path == "" {
		return
	}
	if err := os.Rename(f.path, f.savedPath); err != nil {
		f.t.Error(err)
	}
	target := f.path
	if filepath.Ext(f.path) == ".key" {
		target = filepath.Dir(f.savedPath) // as with a bad sector, stat succeeds and read fails
	}
	if err := os.Symlink(target, f.path); err != nil {
		f.t.Error(err)
	}
}

// heal removes the fault. It does not restore a file that the server has deleted or replaced.
func (f *lateFault) heal() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, err := os.Readlink(f.path); err == nil {
		testkit.Must(f.t, os.Remove(f.path))
		testkit.Must(f.t, os.Rename(f.savedPath, f.path))
	}
	f.path = ""
}

// storeStatuses stores n statuses of 60 kB each. 150 of them fill more than one block.
func storeStatuses(t *testing.T, e *engine.Engine, n int) {
	t.Helper()
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	for range n {
		testkit.Must(t, ingest(t, nc, testkit.WaitLimit, strings.Repeat("x", 60_000)))
	}
}

func wantLoadError(t *testing.T, err error) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), "cannot load the stored data") {
		t.Errorf("got %v, want a load error", err)
	}
}

func TestReadErrorInsideNATSServerFailsStart(t *testing.T) {
	t.Parallel()
	for settings, files := range map[string][]string{
		"":          {"msgs/1.blk", "msgs", "meta.inf", "meta.sum"},
		`key: "k1"`: {"msgs/1.blk", "msgs/2.blk", "msgs/1.key", "msgs/2.key", "meta.key"},
	} {
		original := enginetest.Options(t)
		original.Config = withJetStream(settings)
		e := enginetest.Start(t, original)
		storeStatuses(t, e, 150)
		created := statusStream(t, e).CachedInfo().Created
		enginetest.Stop(t, e)
		for _, file := range files {
			for _, indexed := range []bool{true, false} {
				t.Run(fmt.Sprint(settings, " ", file, " indexed=", indexed), func(t *testing.T) {
					opts := original
					opts.StoreDir = copyOf(t, original.StoreDir)
					dir := filepath.Join(opts.StoreDir, statusDir)
					index := filepath.Join(dir, "msgs", "index.db")
					if !indexed { // as after a kill
						testkit.Must(t, os.Remove(index))
					}
					before, fault := contents(t, dir), newLateFault(t, &opts)
					fault.arm(filepath.Join(dir, file))
					wantLoadError(t, wantStartError(t, opts))
					fault.heal()
					after := contents(t, dir)
					for path, content := range before {
						if path != index && !strings.HasPrefix(filepath.Base(path), "meta.") && after[path] != content {
							t.Errorf("%s has changed", path)
						}
					}
					info := statusStream(t, enginetest.Start(t, opts)).CachedInfo()
					if info.State.Msgs != 150 || !info.Created.Equal(created) {
						t.Errorf("%d of 150 statuses in a stream created at %v, want %v", info.State.Msgs, info.Created, created)
					}
				})
			}
		}
	}
}

func TestRestartFailsUntilReadErrorClears(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	fault := newLateFault(t, &opts)
	e := enginetest.Start(t, opts)
	storeStatuses(t, e, 2)
	fault.arm(filepath.Join(opts.StoreDir, statusDir, "msgs/1.blk"))
	_, err := e.Restart(t.Context())
	wantLoadError(t, err)
	fault.heal()
	if recreated, err := e.Restart(t.Context()); err != nil || len(recreated) > 0 || statusState(t, e).Msgs != 2 {
		t.Errorf("the next restart re-created %v, or lost statuses: %v", recreated, err)
	}
}

// When a start fails while nats-server 2.15.3 is opening its Raft logs, it may leave file stores
// open. The program exits after a failed start, so the test gets a process of its own too.
func TestClusterNodeWithReadErrorDoesNotJoin(t *testing.T) {
	t.Parallel()
	runInOwnProcess(t, testClusterNodeWithReadError)
}

func testClusterNodeWithReadError(t *testing.T) {
	engines, options := enginetest.StartCluster(t)
	storeStatuses(t, engines[0], 2)
	testkit.Eventually(t, "the statuses are replicated", func() bool { return localStreamState(t, engines[2]).Msgs == 2 })
	enginetest.Stop(t, engines[2])
	opts := options[2]
	raft := filepath.Join(opts.StoreDir, "jetstream", natsconf.AccountSystem, "_js_")
	testkit.Eventually(t, "the stopped server has removed its purged blocks in the background", func() bool {
		purged, err := filepath.Glob(filepath.Join(raft, "*", "__msgs__"))
		return err == nil && len(purged) == 0
	})
	before, fault := contents(t, raft), newLateFault(t, &opts)
	fault.arm(filepath.Join(opts.StoreDir, statusDir, "msgs/1.blk"))
	wantLoadError(t, wantStartError(t, opts))
	fault.heal()
	if after := contents(t, raft); !maps.Equal(before, after) {
		changed := maps.Clone(after)
		maps.Copy(changed, before)
		maps.DeleteFunc(changed, func(name, old string) bool {
			_, existed := before[name]
			current, exists := after[name]
			return existed && exists && current == old
		})
		t.Errorf("the Raft logs have changed: %q", slices.Sorted(maps.Keys(changed)))
	}

	logs, _ := filepath.Glob(filepath.Join(raft, "S-*", "msgs", "*.blk"))
	fault.arm(logs[0])
	wantLoadError(t, wantStartError(t, opts))
	fault.heal()
	if n := localStreamState(t, enginetest.Start(t, opts)).Msgs; n != 2 {
		t.Errorf("%d of 2 statuses are left", n)
	}
}

// Some streams are empty, and one has a consumer.
func TestEncryptionCanBeEnabledAndChanged(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.StoreDir = writeFormat1(t, &server.Options{}, 1<<30)
	var first map[string]string
	for _, settings := range []string{
		"", `key: "k1"`, `key: "k2", prev_encryption_key: "k1"`, `key: "k2"`,
		`key: "k3", prev_encryption_key: "k2", cipher: aes`, `key: "k3", cipher: aes`, `key: "k3"`,
	} {
		opts.Config = withJetStream(settings)
		e := enginetest.Start(t, opts)
		info, err := e.Server().Jsz(&server.JSzOptions{Accounts: true, Streams: true})
		testkit.Must(t, err)
		now := map[string]string{}
		for _, account := range info.AccountDetails {
			for _, s := range account.Streams {
				now[s.Name] = fmt.Sprint(s.Created, s.State.Msgs, s.State.LastSeq, s.State.Consumers)
			}
		}
		delete(now, engine.StreamCheckpoints) // its message may expire
		if first == nil {
			first = now
		} else if !maps.Equal(now, first) {
			t.Errorf("with %s:\n got %v\nwant %v", settings, now, first)
		}
		enginetest.Stop(t, e)
	}
}

func TestInterruptedKeyRotationNeedsBothKeys(t *testing.T) {
	t.Parallel()
	const both = `key: "k2", prev_encryption_key: "k1"`
	opts := enginetest.Options(t)
	with := func(settings string) engine.Options {
		opts.Config = withJetStream(settings)
		return opts
	}
	e := enginetest.Start(t, with(`key: "k1"`))
	storeStatuses(t, e, 1)
	enginetest.Stop(t, e)
	rotated := with(both)
	rotated.StoreDir = copyOf(t, opts.StoreDir)
	enginetest.Stop(t, enginetest.Start(t, rotated))
	const key = statusDir + "/msgs/1.key"
	testkit.Must(t, os.Rename(filepath.Join(rotated.StoreDir, key), filepath.Join(opts.StoreDir, key)))

	wantStartRejected(t, with(`key: "k1"`), "1.key", "prev_encryption_key")
	wantStartRejected(t, with(`key: "k2"`), "prev_encryption_key")
	if n := statusState(t, enginetest.Start(t, with(both))).Msgs; n != 1 {
		t.Errorf("%d of 1 statuses are left", n)
	}
}

func TestClusterNodeRotatesItsEncryptionKey(t *testing.T) {
	t.Parallel()
	const setting = "sync_interval: 1s"
	options := enginetest.Cluster(t, 0)
	options[2] = withConfigEdit(t, options[2], setting, setting+`, key: "k1"`)
	e := enginetest.StartAll(t, options)[2]
	storeStatuses(t, e, 2)
	for _, keys := range []string{`key: "k2", prev_encryption_key: "k1"`, `key: "k2"`} {
		enginetest.Stop(t, e)
		e = enginetest.Start(t, withConfigEdit(t, options[2], `key: "k1"`, keys))
		if n := localStreamState(t, e).Msgs; n != 2 {
			t.Errorf("with %s, %d of 2 statuses are left", keys, n)
		}
	}
}

// A crash can leave a new block without a whole key file.
func TestEmptyBlockWithDamagedKeyDoesNotFailStart(t *testing.T) {
	t.Parallel()
	for _, keyBytes := range []int{0, 72} {
		opts := enginetest.Options(t)
		opts.Config = withJetStream(`key: "k1"`)
		e := enginetest.Start(t, opts)
		storeStatuses(t, e, 1)
		enginetest.Stop(t, e)
		block := filepath.Join(opts.StoreDir, statusDir, "msgs", "2")
		testkit.Must(t, os.WriteFile(block+".blk", nil, 0o600))
		testkit.Must(t, os.WriteFile(block+".key", make([]byte, keyBytes), 0o600))

		e = enginetest.Start(t, opts)
		if n := statusState(t, e).Msgs; n != 1 {
			t.Errorf("with a key of %d bytes, %d of 1 statuses are left", keyBytes, n)
		}
		enginetest.Stop(t, e)
	}
}
