//go:build integration

package app_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Fields for natsKey.
const (
	unlimited  = `"categories":[]`
	limitedToC = `"conversations":["c"]`
)

// congestion keeps a burst waiting for as long as a test needs, by reporting that delivery is behind.
type congestion struct{ undelivered atomic.Int64 }

func (c *congestion) options() (opts app.Options) {
	opts.Metrics = app.MetricsOnHTTP
	opts.Broadcaster.Undelivered = func() int { return int(c.undelivered.Load()) }
	return opts
}

// begin publishes to a conversation until its statuses wait.
func (c *congestion) begin(t *testing.T, s runsServer, nc *nats.Conn, conversation string) {
	t.Helper()
	c.undelivered.Store(1 << 20)
	published := 0
	testkit.Eventually(t, "statuses wait", func() bool {
		n := 20
		if published >= 600 { // the metric is cached, and tests read only the first 1,000 statuses
			n = 1
		}
		published += n
		publishMany(t, nc, n, "status."+conversation+".info", "", `{"text":"x"}`)
		return metric(t, s.app, "statuswire_publishes_waiting") > 0
	})
}

func (c *congestion) end() { c.undelivered.Store(0) }

func publishMany(t *testing.T, nc *nats.Conn, n int, subject, reply, body string) {
	t.Helper()
	for range n {
		testkit.Must(t, nc.PublishMsg(&nats.Msg{Subject: subject, Reply: reply, Data: []byte(body)}))
	}
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
}

// sendRequest sends a request, and returns a function that waits for its reply.
func sendRequest(t *testing.T, nc *nats.Conn, subject, body string) func() []byte {
	t.Helper()
	replies, err := nc.SubscribeSync(nc.NewInbox())
	testkit.Must(t, err)
	publishMany(t, nc, 1, subject, replies.Subject, body)
	return func() []byte {
		t.Helper()
		m, err := replies.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
		return m.Data
	}
}

func wantPart(t *testing.T, got []byte, part string) {
	t.Helper()
	if !strings.Contains(string(got), part) {
		t.Errorf("got %s, want %s", got, part)
	}
}

func (s runsServer) stateOf(t *testing.T, run string) status.RunState {
	t.Helper()
	var r status.Run
	testkit.Must(t, json.Unmarshal([]byte(s.service.want(t, "GET /c/runs/"+run, "", 200, "")), &r))
	return r.State
}

// oneCluster lets one test at a time run a cluster. All nodes share this process's threads, so on a busy
// machine several clusters starve each other, and their nodes refuse requests as after a stall.
var oneCluster sync.Mutex

// startEdgeNode is startRunsServer for a cluster. It returns a node that never owns the runs.
func startEdgeNode(t *testing.T, opts app.Options) (s runsServer) {
	t.Helper()
	oneCluster.Lock()
	t.Cleanup(oneCluster.Unlock)
	shared := t.TempDir()
	_, err := keys.Load(shared)
	testkit.Must(t, err)
	nodes := enginetest.Cluster(t, 1)
	started := make(chan error, len(nodes))
	for _, node := range nodes {
		opts.DataDir, opts.Engine.Config = t.TempDir(), node.Config
		files, err := os.ReadDir(filepath.Join(shared, "keys"))
		testkit.Must(t, err)
		testkit.Must(t, os.Mkdir(filepath.Join(opts.DataDir, "keys"), 0o700))
		for _, f := range files {
			testkit.Must(t, os.Link(filepath.Join(shared, "keys", f.Name()), filepath.Join(opts.DataDir, "keys", f.Name())))
		}
		opts.HTTP, opts.Engine.Listen = "127.0.0.1:0", node.Listen
		a, err := app.New(opts)
		testkit.Must(t, err)
		t.Cleanup(func() { _ = a.Stop(context.Background()) }) // the last nodes have no quorum to flush to
		go func() { started <- a.Start(t.Context()) }()
		s.app, s.dataDir = a, opts.DataDir
	}
	for range nodes {
		testkit.Must(t, <-started)
	}
	operator, err := os.ReadFile(filepath.Join(s.dataDir, "keys", "operator.token"))
	testkit.Must(t, err)
	s.operator = adminCaller{s.app.Endpoints().Admin + "/v1/admin", strings.TrimSpace(string(operator)), &http.Client{Transport: &http.Transport{}}}
	t.Cleanup(s.operator.client.CloseIdleConnections)
	s.operator.want(t, "POST /conversations", `{"id":"c","owner":"alice"}`, 201, "")
	secret, err := keys.ReadTokenSecret(s.dataDir)
	testkit.Must(t, err)
	alice, err := identity.Issue(secret, "alice", time.Hour, time.Now())
	testkit.Must(t, err)
	s.service, s.alice = s.public(s.operator.withNewKey(t, "worker", "service").token), s.public(alice)
	s.service.want(t, "GET /c/runs/none", "", 404, "") // waits for an owner, as statuses would
	return s
}

// onBothKindsOfNode runs a test on the owner of the runs, and on another node.
func onBothKindsOfNode(t *testing.T, test func(*testing.T, func(*testing.T, app.Options) runsServer)) {
	for name, start := range map[string]func(*testing.T, app.Options) runsServer{"owner": startRunsServer, "edge": startEdgeNode} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start)
		})
	}
}

func TestBurstTimesOutOnlySilentWorkers(t *testing.T) {
	t.Parallel()
	onBothKindsOfNode(t, func(t *testing.T, start func(*testing.T, app.Options) runsServer) {
		var jam congestion
		s := start(t, jam.options())
		s.operator.want(t, "POST /conversations", `{"id":"other","owner":"alice"}`, 201, "")
		nc, limited := s.natsKey(t, "all", unlimited), s.natsKey(t, "limited", limitedToC)
		jam.begin(t, s, nc, "other")
		const requests, statuses = "status.c._run", "status.c.engine"
		workers := []struct {
			run                   string
			attempt               int
			nc                    *nats.Conn
			subject, fields, want string
		}{
			{"delta", 1, nc, statuses, `"append":"a","text":"x"`, `"seq"`}, // the others wait behind it
			{"status", 1, nc, statuses, `"text":"x"`, `"seq"`},
			{"heartbeat", 1, nc, requests, `"op":"heartbeat"`, `"running"`},
			{"limited", 2, limited, requests, `"op":"heartbeat","attempt":2`, `"running"`},
			{"ask", 1, nc, requests, `"op":"ask","question":"q","text":"Go?"`, `"waiting"`},
			{"end", 1, nc, requests, `"op":"end","state":"completed"`, `"state":"completed"`},
			{"read", 1, nc, requests, `"op":"get"`, `"timed_out"`},
			{"replaced", 2, nc, requests, `"op":"heartbeat","attempt":1`, `"error"`},
		}
		var replies []func() []byte
		for _, w := range workers {
			s.service.want(t, "PUT /c/runs/"+w.run, fmt.Sprintf(`{"timeout":"3s","attempt":%d}`, w.attempt), 200, "")
			replies = append(replies, sendRequest(t, w.nc, w.subject, fmt.Sprintf(`{"run":%q,%s}`, w.run, w.fields)))
		}
		testkit.Eventually(t, "silent workers time out", func() bool { return s.stateOf(t, "read").Ended() && s.stateOf(t, "replaced").Ended() })
		jam.end()
		for i, w := range workers {
			wantPart(t, replies[i](), w.want)
		}
		testkit.Eventually(t, "a worker that has stopped times out", func() bool { return s.stateOf(t, "delta") == status.RunTimedOut })
	})
}

func TestWorkerRejectedForOverloadIsNotSilent(t *testing.T) {
	t.Parallel()
	var jam congestion
	opts := jam.options()
	opts.Broadcaster.MaxPendingBytes = 64 << 10
	s := startRunsServer(t, opts)
	nc := s.natsKey(t, "all", unlimited)
	jam.begin(t, s, nc, "c")
	publishMany(t, nc, 500, "status.c.engine", nc.NewInbox(), `{"text":"x"}`)
	for _, run := range []string{"http", "nats", "dead"} {
		s.service.want(t, "PUT /c/runs/"+run, `{"timeout":"3s"}`, 200, "")
	}
	testkit.Eventually(t, "the dead worker times out", func() bool {
		done := make(chan struct{})
		go func() {
			defer close(done)
			s.service.do(t, "POST /c/statuses", `{"category":"engine","run":"http","text":"x"}`)
		}()
		for {
			wantPart(t, sendRequest(t, nc, "status.c.engine", `{"run":"nats","text":"x"}`)(), "too many statuses")
			select {
			case <-done:
				return s.stateOf(t, "dead").Ended()
			default:
			}
		}
	})
	for _, run := range []string{"http", "nats"} {
		s.service.want(t, "GET /c/runs/"+run, "", 200, `"state":"running"`)
	}
}

func TestEndDoesNotOvertakeQueuedDeltas(t *testing.T) {
	t.Parallel()
	onBothKindsOfNode(t, func(t *testing.T, start func(*testing.T, app.Options) runsServer) {
		s := start(t, app.Options{})
		nc := s.natsKey(t, "all", unlimited)
		for i := range 20 {
			path := fmt.Sprint("/c/runs/r", i)
			s.service.want(t, "PUT "+path, "", 200, "")
			publishMany(t, nc, 500, "status.c.engine", "", fmt.Sprintf(`{"run":"r%d","append":"a","text":"x"}`, i))
			wantPart(t, sendRequest(t, nc, "status.c._run", fmt.Sprintf(`{"op":"end","run":"r%d","state":"completed","sent_bytes":0}`, i))(), `"completed"`)
			if got := len(decodedReply[status.Run](t, s.service, path).Parts["a"]); got != 500 {
				t.Fatalf("run %d has completed with %d of 500 deltas", i, got)
			}
		}
	})
}
