//go:build integration

package runs_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var streamDirs = map[string]string{"STATUS": "jetstream/STATUS/streams/STATUS", "RUNS": "jetstream/STATE/streams/RUNS"}

// powerCut is what a data directory and its users could have after a power cut.
type powerCut struct {
	streams  map[string]fstest.MapFS
	finished int          // how many steps had their reply
	webhooks []runs.Event // that were sent
}

// forgetfulDisk knows the files of each stream as of its last commit, and collects the possible power cuts.
type forgetfulDisk struct {
	t   *testing.T
	dir string

	mu        sync.Mutex
	committed map[string]fstest.MapFS
	finished  int
	webhooks  []runs.Event
	cuts      []powerCut
}

func (d *forgetfulDisk) read(stream string) fstest.MapFS {
	files := fstest.MapFS{}
	root := os.DirFS(filepath.Join(d.dir, streamDirs[stream]))
	err := fs.WalkDir(root, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := fs.ReadFile(root, path)
		if errors.Is(err, fs.ErrNotExist) { // an emptied block
			return nil
		}
		files[path] = &fstest.MapFile{Data: data}
		return err
	})
	if err != nil {
		d.t.Error(err)
	}
	return files
}

// commit implements runs.Deps.Commit. The power may fail before it has any effect.
func (d *forgetfulDisk) commit(_ context.Context, stream string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cutLocked()
	d.committed[stream] = d.read(stream)
	return nil
}

func (d *forgetfulDisk) sendWebhook(_ context.Context, e runs.Event) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.webhooks = append(d.webhooks, e)
	return nil
}

func (d *forgetfulDisk) finishStep() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.finished++
	d.cutLocked()
}

// cutLocked lets each stream keep or lose what is not committed. Of two cuts that leave the same files,
// the later one has promised more.
func (d *forgetfulDisk) cutLocked() {
	for _, ofRuns := range []fstest.MapFS{d.committed["RUNS"], d.read("RUNS")} {
		for _, ofStatus := range []fstest.MapFS{d.committed["STATUS"], d.read("STATUS")} {
			files := map[string]fstest.MapFS{"RUNS": ofRuns, "STATUS": ofStatus}
			d.cuts = slices.DeleteFunc(d.cuts, func(c powerCut) bool { return reflect.DeepEqual(c.streams, files) })
			d.cuts = append(d.cuts, powerCut{files, d.finished, slices.Clone(d.webhooks)})
		}
	}
}

// forEachPowerCut executes the steps once, and calls check with a stopped service for each cut that could
// have interrupted them.
func forEachPowerCut(t *testing.T, steps []func(*server), check func(*server, powerCut)) {
	t.Parallel()
	d := &forgetfulDisk{t: t, dir: t.TempDir()}
	s := openServer(t, d.dir, streams.Retention{}, runs.Options{})
	base := t.TempDir()
	testkit.Must(t, os.CopyFS(base, os.DirFS(d.dir)))
	d.committed = map[string]fstest.MapFS{"RUNS": d.read("RUNS"), "STATUS": d.read("STATUS")}
	s.deps.Commit = d.commit
	s.deps.OnEvent = d.sendWebhook
	s.restart()
	for _, step := range steps {
		step(s)
		d.finishStep()
	}
	s.Crash()
	d.mu.Lock()
	cuts := slices.Clone(d.cuts)
	d.mu.Unlock()
	for i, cut := range cuts {
		t.Run(fmt.Sprintf("cut %d after %d steps", i, cut.finished), func(t *testing.T) {
			check(openServer(t, cut.dataDir(t, base), streams.Retention{}, runs.Options{}), cut)
		})
	}
}

// dataDir returns a copy of base with the streams of the cut.
func (c powerCut) dataDir(t *testing.T, base string) string {
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, os.DirFS(base)))
	for stream, files := range c.streams {
		path := filepath.Join(dir, streamDirs[stream])
		testkit.Must(t, os.RemoveAll(path))
		testkit.Must(t, os.CopyFS(path, files))
	}
	testkit.Must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Chmod(path, 0o700)) // the keys must be private
	}))
	return dir
}

func requestStep(user status.UserID, body string) func(*server) {
	return func(s *server) { s.do(user, nil, "%s", body) }
}

func deltaStep(run, text string) func(*server) {
	return func(s *server) { s.append(nil, run, "a", text, text) }
}

func saveStep(s *server) {
	s.MoveWatermark()
	testkit.Must(s.t, s.RollOver())
}

// After each cut, the clients repeat only the step that had no reply.
func TestPowerCutUndoesNoReplyAndNoWebhook(t *testing.T) {
	steps := []func(*server){
		requestStep("", `{"op":"start","run":"queued","queued":true}`),
		requestStep("", `{"op":"start","run":"r"}`),
		deltaStep("r", "one"),
		requestStep("", `{"op":"ask","run":"r","question":"q","text":"Go on?"}`),
		requestStep("alice", `{"op":"answer","run":"r","question":"q","value":"yes"}`),
		deltaStep("r", "two"),
		saveStep,
		deltaStep("r", "three"),
		requestStep("", `{"op":"end","run":"r","state":"completed"}`),
	}
	forEachPowerCut(t, steps, func(s *server, cut powerCut) {
		after := &forgetfulDisk{webhooks: cut.webhooks}
		s.deps.OnEvent = after.sendWebhook
		for range 3 { // they take the sequences that were lost
			s.storeDirectly(`{"text":"plain"}`, nil)
		}
		s.restart()
		for _, step := range steps[cut.finished:] {
			step(s)
		}
		s.restart()

		if got := s.get("queued"); !got.Queued || got.State.Ended() {
			s.t.Errorf("the queued run is %+v", got)
		}
		if got := s.get("r"); got.State != status.RunCompleted || got.Parts["a"] != "onetwothree" || got.Questions["q"].Answer == nil {
			s.t.Errorf("the run is %+v", got)
		}
		var history []string
		for _, m := range s.stored("r") {
			if m.Append != "" {
				history = append(history, m.Text)
			} else {
				history = append(history, m.Metadata.Event)
			}
		}
		if got, want := strings.Join(history, " "), "started one asked answered two three ended"; got != want {
			s.t.Errorf("the history has %q, want %q", got, want)
		}
		kindsByID := map[string]string{}
		for _, e := range after.webhooks {
			if e.Run == "r" {
				kindsByID[e.ID] = e.Kind
			}
		}
		if got, want := strings.Join(slices.Sorted(maps.Values(kindsByID)), " "), "answered asked ended started"; got != want {
			s.t.Errorf("the webhooks are %q, want %q", got, want)
		}
	})
}

func TestAcknowledgedTextSurvivesPowerCutThatOutlastsRetention(t *testing.T) {
	steps := []func(*server){requestStep("", `{"op":"start","run":"r"}`), deltaStep("r", "one"), deltaStep("r", "two")}
	forEachPowerCut(t, steps, func(s *server, cut powerCut) {
		s.dropHistory()
		s.restart()
		for _, step := range steps[cut.finished:] {
			step(s)
		}
		s.wantText("r", "a", "onetwo")
	})
}

func TestDeltaWithoutRunIsAcknowledgedAfterCommitEvenIfServiceStops(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	var isSlow atomic.Bool
	syncing := make(chan struct{})
	s.deps.Commit = func(ctx context.Context, _ string) error {
		if isSlow.Load() {
			syncing <- struct{}{}
			<-syncing
		}
		return ctx.Err()
	}
	s.restart()
	isSlow.Store(true)
	replies := s.inbox()
	s.check("the delta", s.submit("engine", delta("unknown", "a", "1", "text"), replies.Subject), nil)
	<-syncing
	s.Crash()
	if early, _, _ := replies.Pending(); early != 0 {
		t.Error("the reply precedes the sync")
	}
	syncing <- struct{}{}
	reply, err := replies.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	s.check("the reply", status.ErrorOf(reply.Data), nil)
}
