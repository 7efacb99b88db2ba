//go:build integration

package app_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// restart stops the server, calls whileStopped, and starts another on the same data.
func (s *runsServer) restart(t *testing.T, whileStopped func()) {
	t.Helper()
	stop(t, s.app)
	whileStopped()
	s.app, s.operator = startAdminAPI(t, app.Options{DataDir: s.dataDir})
	for _, caller := range []*adminCaller{&s.service, &s.alice, &s.bob, &s.eve} {
		*caller = s.public(caller.token)
	}
}

// withEngine calls f with only the store of a stopped server running.
func (s *runsServer) withEngine(t *testing.T, f func(*engine.Engine)) {
	t.Helper()
	opts := enginetest.OptionsIn(t, s.dataDir)
	opts.DataDir, opts.StoreDir = s.dataDir, datadir.DefaultStore(s.dataDir)
	e := enginetest.Start(t, opts)
	f(e)
	enginetest.Stop(t, e)
}

// saveBlocks returns a function that puts back the present messages of STATUS and RUNS.
func saveBlocks(t *testing.T, dataDir string) (bringBack func()) {
	saved := t.TempDir()
	for _, stream := range []string{"STATUS", "RUNS"} {
		testkit.Must(t, os.CopyFS(filepath.Join(saved, stream), os.DirFS(blocksDir(dataDir, stream))))
	}
	return func() {
		for _, stream := range []string{"STATUS", "RUNS"} {
			testkit.Must(t, os.RemoveAll(blocksDir(dataDir, stream)))
			testkit.Must(t, os.CopyFS(blocksDir(dataDir, stream), os.DirFS(filepath.Join(saved, stream))))
		}
	}
}

// replaceHeader stores the conversation again, with another header.
func replaceHeader(t *testing.T, e *engine.Engine, header nats.Header) {
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentDirectory))
	testkit.Must(t, err)
	bucket, err := js.KeyValue(t.Context(), engine.BucketDirectory)
	testkit.Must(t, err)
	watcher, err := bucket.Watch(t.Context(), "c")
	testkit.Must(t, err)
	entry := <-watcher.Updates()
	_, err = js.PublishMsg(t.Context(), &nats.Msg{Subject: "$KV.directory.c", Data: entry.Value(), Header: header})
	testkit.Must(t, err)
}

func wantNoSecretStored(t *testing.T, e *engine.Engine) {
	for stream, reader := range map[string]natsconf.Component{"STATUS": natsconf.ComponentEdge, "RUNS": natsconf.ComponentRuns} {
		all := directget.Request{Seq: 1, NextFor: "*.c.>", Batch: 100}
		_, err := directget.Get(t.Context(), enginetest.Connect(t, e, reader), stream, all, func(m directget.Message) {
			if strings.Contains(string(m.Data), "secret") {
				t.Errorf("%s is still stored: %s", m.Subject, m.Data)
			}
		})
		testkit.Must(t, err)
	}
}

func TestNewOwnerNeverReadsWhatTheStoreBringsBack(t *testing.T) {
	t.Parallel()
	const create, eve = "POST /conversations", `{"id":"c","owner":"eve"}`
	for name, c := range map[string]struct{ request, body string }{
		"create":                  {request: create, body: eve},
		"put":                     {request: "PUT /conversations/c", body: `{"owner":"eve"}`},
		"import with an old date": {request: "POST /imports", body: `{"id":"c","owner":"eve","created":"2001-01-01T00:00:00Z"}`},
		"import with a late date": {request: "POST /imports", body: `{"id":"c","owner":"eve","created":"2999-01-01T00:00:00Z"}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRunsServer(t, app.Options{})
			s.operator.want(t, create, `{"id":"other","owner":"alice"}`, 201, "")
			s.service.want(t, "POST /other/statuses", `{"category":"tool","text":"kept"}`, 200, "")
			s.service.want(t, "POST /c/statuses", `{"category":"engine","text":"secret"}`, 200, "")
			for _, run := range []string{"open", "ended"} {
				s.service.want(t, "PUT /c/runs/"+run, `{"title":"secret"}`, 200, "")
				s.service.want(t, "POST /c/statuses", `{"category":"tool","run":"`+run+`","append":"log","text":"secret"}`, 200, "")
			}
			s.service.want(t, "POST /c/runs/ended/end", `{"state":"failed","error":"secret"}`, 200, "")
			var bringBack func()
			s.restart(t, func() { bringBack = saveBlocks(t, s.dataDir) })

			s.operator.want(t, "DELETE /conversations/c", "", 200, "")
			if code, reply := s.operator.do(t, c.request, c.body); code >= 300 {
				t.Fatalf("%s: %d %s", c.request, code, reply)
			}
			s.restart(t, bringBack)

			s.eve.want(t, "GET /c/runs/ended", "", 404, "")
			s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"hers"}`, 200, "")
			s.service.want(t, "PUT /c/runs/open", `{"title":"hers"}`, 200, "hers")
			s.service.want(t, "POST /c/statuses", `{"category":"tool","run":"open","append":"log","text":"hers"}`, 200, "")
			later := time.Now().Format(time.RFC3339Nano)
			s.operator.want(t, "POST /imports", `{"id":"c","owner":"eve","created":"`+later+`"}`, 200, `"updated":1`)
			wantOnlyHers := func() {
				t.Helper()
				for caller, paths := range map[adminCaller][]string{
					s.eve:      {"/c", "/c/history?after=0", "/c/runs", "/c/runs/open"},
					s.operator: {"/conversations/c/history", "/conversations/c/runs"},
				} {
					for _, path := range paths {
						if reply := caller.want(t, "GET "+path, "", 200, "hers"); strings.Contains(reply, "secret") {
							t.Errorf("%s has data of the deleted conversation: %s", path, reply)
						}
					}
				}
				s.alice.want(t, "GET /other/history?after=0", "", 200, "kept")
			}
			wantOnlyHers()
			s.restart(t, func() { // a consumer of the stream reads without a filter
				s.withEngine(t, func(e *engine.Engine) { wantNoSecretStored(t, e) })
			})
			wantOnlyHers()
		})
	}
}

func TestImportedCreationTimeDeletesNothing(t *testing.T) {
	t.Parallel()
	fromCreated := fmt.Sprintf("%d %[1]d %d", uint64(math.MaxUint64), time.Now().Add(time.Hour).UnixNano())
	for name, header := range map[string]nats.Header{
		"reused by release 0.5":         {kvcache.GenerationHeader: {"x"}},
		"imported again by release 0.6": {kvcache.GenerationHeader: {"x"}, kvcache.CutoffHeader: {fromCreated}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRunsServer(t, app.Options{})
			s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"live status"}`, 200, "")
			s.service.want(t, "PUT /c/runs/r", `{"title":"live run"}`, 200, "")
			now := time.Now().Format(time.RFC3339Nano)
			s.operator.want(t, "POST /imports", `{"id":"c","owner":"alice","created":"`+now+`"}`, 200, `"updated":1`)
			s.restart(t, func() {
				s.withEngine(t, func(e *engine.Engine) { replaceHeader(t, e, header) })
			})
			s.alice.want(t, "GET /c/history?after=0", "", 200, "live status")
			s.alice.want(t, "GET /c/runs/r", "", 200, "live run")
		})
	}
}

// A status that is published after the reply must follow the notice of the deletion.
func TestDeletionWaitsForSlowNotice(t *testing.T) {
	t.Parallel()
	a, operator := startAdminAPI(t, app.Options{Directory: external.Options{Kind: external.Token}})
	operator.want(t, "POST /conversations/c/statuses", `{"category":"tool","text":"old"}`, 200, `"seq":`)
	var isTold atomic.Bool
	a.OnCutoff(sync.OnceFunc(func() {
		time.Sleep(300 * time.Millisecond) // longer than the pause between two purges
		isTold.Store(true)
	}))
	operator.want(t, "DELETE /conversations/c", "", 200, `"purged":1`)
	if !isTold.Load() {
		t.Error("the deletion returned before the node had told its subscribers")
	}
}
