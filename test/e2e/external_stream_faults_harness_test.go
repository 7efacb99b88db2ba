//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const (
	lagMetric     = "statuswire_external_nats_stream_lag_seconds"
	waitingMetric = "statuswire_external_nats_stream_waiting_conversations"
)

// patchyDirectory is a back end that has every conversation, except those that it is told about.
type patchyDirectory struct {
	url              string
	failing, deleted sync.Map // by id
	isDown           atomic.Bool
}

func startPatchyDirectory(t *testing.T) *patchyDirectory {
	d := &patchyDirectory{}
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var question struct{ Conversation string }
		_ = json.NewDecoder(r.Body).Decode(&question)
		if _, fails := d.failing.Load(question.Conversation); fails || d.isDown.Load() {
			http.NotFound(w, r)
			return
		}
		_, isDeleted := d.deleted.Load(question.Conversation)
		fmt.Fprintf(w, `{"allowed":%t}`, !isDeleted)
	}))
	t.Cleanup(backend.Close)
	d.url = backend.URL
	return d
}

// flags returns those of a server with this directory that reads the stream QUEUE at an address.
func (d *patchyDirectory) flags(t *testing.T, address string) []string {
	return d.flagsWith(t, address, readQueue)
}

func (d *patchyDirectory) flagsWith(t *testing.T, address, settings string) []string {
	return []string{"--config", writeConfig(t, fmt.Sprintf(
		"directory { kind: http, url: %q, timeout: 10s, secret_file: %q }\nexternal_nats { urls: [%q], %s }\n",
		d.url, writeConfig(t, backendSecret), "nats://statuswire:statuswire@"+address, settings))}
}

// slowLink returns a proxy to their server.
func (s *theirStream) slowLink(t *testing.T, bytesPerSecond int64) *proxytest.Proxy {
	link := proxytest.Start(t)
	link.SetTarget(s.Address)
	link.BytesPerSecond.Store(bytesPerSecond)
	return link
}

func (s *theirStream) publishTexts(t *testing.T, c string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		_, err := s.js.PublishAsync("queue."+c+".info", []byte(`{"text":"`+text+`"}`), jetstream.WithStallWait(testkit.WaitLimit))
		testkit.Must(t, err)
	}
	<-s.js.PublishAsyncComplete()
}

// publishRun publishes a whole run.
func (s *theirStream) publishRun(t *testing.T, c, run string, deltas ...string) {
	t.Helper()
	s.publish(t, "queue."+c+"._run", `{"op":"start","run":"`+run+`"}`)
	for _, text := range deltas {
		s.publish(t, "queue."+c+".engine", queuedDelta(run, text))
	}
	s.publish(t, "queue."+c+"._run", `{"op":"end","run":"`+run+`","state":"completed"}`)
}

// deleteConsumer waits until there is one.
func (s *theirStream) deleteConsumer(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "the consumer is deleted", func() bool { return s.js.DeleteConsumer(t.Context(), s.name, "statuswire") == nil })
}

func numbered(prefix string, count int) (texts []string) {
	for i := range count {
		texts = append(texts, fmt.Sprint(prefix, i))
	}
	return texts
}

// awaitTexts waits for as long as a conversation's info statuses keep arriving, and fails unless they are the given ones.
func (s *statuswire) awaitTexts(t *testing.T, c string, want ...string) {
	t.Helper()
	nc := connectAs(t, s, "operator")
	defer nc.Close()
	var got []string
	var seq uint64
	var hasAll bool
	hasNext := func() bool {
		reply, err := nc.Request("$JS.API.STREAM.MSG.GET.STATUS", fmt.Appendf(nil, `{"seq":%d,"next_by_subj":"status.%s.info"}`, seq+1, c), testkit.WaitLimit)
		var next struct {
			Message struct {
				Seq  uint64
				Data []byte
			}
		}
		if err != nil || json.Unmarshal(reply.Data, &next) != nil || next.Message.Seq == 0 {
			hasAll = len(got) >= len(want)
			return hasAll
		}
		var stored status.Message
		testkit.Must(t, json.Unmarshal(next.Message.Data, &stored))
		got = append(got, stored.Text)
		seq = next.Message.Seq
		return true
	}
	for !hasAll && testkit.Poll(hasNext) {
	}
	if !slices.Equal(got, want) {
		same := 0
		for same < min(len(got), len(want)) && got[same] == want[same] {
			same++
		}
		t.Fatalf("%s has %d statuses, want %d; from number %d on, got %.20q, want %.20q", c, len(got), len(want), same,
			got[same:min(same+3, len(got))], want[same:min(same+3, len(want))])
	}
}

// runOf returns the zero value if a run cannot be read.
func runOf(t *testing.T, service *nats.Conn, c, id string) (run status.Run) {
	t.Helper()
	if reply, err := service.Request("status."+c+"._run", []byte(`{"op":"get","run":"`+id+`"}`), testkit.WaitLimit); err == nil {
		testkit.Must(t, json.Unmarshal(reply.Data, &run))
	}
	return run
}

func (s *statuswire) awaitEndedRun(t *testing.T, c, id string, state status.RunState, text string) {
	t.Helper()
	service := connectAs(t, s, "service")
	defer service.Close()
	var run status.Run
	testkit.Eventually(t, "run "+id+" of "+c+" ends", func() bool {
		run = runOf(t, service, c, id)
		return run.State.Ended()
	})
	if run.State != state || run.Parts["a"] != text {
		t.Errorf("run %s of %s is %s (%s) with %.40q, want %s with %.40q", id, c, run.State, run.Error, run.Parts["a"], state, text)
	}
}

func (s *statuswire) startRunDirectly(t *testing.T, c, id, timeout string) {
	t.Helper()
	reply, err := connectAs(t, s, "service").Request("status."+c+"._run", fmt.Appendf(nil, `{"op":"start","run":%q,"timeout":%q}`, id, timeout), testkit.WaitLimit)
	testkit.Must(t, err)
	if refusal := status.ErrorOf(reply.Data); refusal != nil {
		t.Fatal(refusal)
	}
}

func (s *statuswire) awaitMetric(t *testing.T, name string, isRight func(float64) bool) {
	t.Helper()
	testkit.Eventually(t, name+" is right", func() bool { return isRight(parseMetrics(t, metricsText(t, s))[name]) })
}

func (s *statuswire) takeBackup(t *testing.T) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "backup")
	s.run(t, "backup", file)
	return file
}
