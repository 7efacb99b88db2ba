package runs_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// forward submits statuses on another node.
func (s *server) forward(statuses ...*ingest.Status) {
	deps := s.deps
	deps.Clustered = true
	deps.HasOwner = func() bool { return true }
	batch := runs.New(deps, runs.Options{}).NewBatch(ingest.InOrder)
	for _, m := range statuses {
		if verdict := batch.Submit(m); verdict != ingest.Taken {
			s.t.Fatalf("%s is not forwarded: %v", m.Data, verdict)
		}
	}
	batch.Flush()
	testkit.Must(s.t, s.deps.Ingest.FlushTimeout(testkit.WaitLimit))
}

// When a partition ends, the former owner receives forwarded statuses beside its successor.
func TestStatusWithoutIDIsStoredOnceByTwoOwners(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	var owners []*nats.Subscription
	for range 2 {
		sub, err := s.AcceptForwarded()
		testkit.Must(t, err)
		owners = append(owners, sub)
	}
	s.forward(
		s.message("engine", `{"run":"r","append":"a","text":"delta"}`, ""),
		s.message("engine", `{"run":"r","append":"b","text":"acknowledged delta"}`, s.inbox().Subject),
		s.message("engine", `{"run":"r","text":"of the run"}`, ""),
		s.message("engine", `{"run":"unknown","text":"of no run"}`, ""),
		s.message("engine", `{"text":"plain"}`, ""),
		s.message("engine", `{"text":"plain"}`, ""),
		s.message("engine", `{"text":"acknowledged"}`, s.inbox().Subject),
	)
	for _, sub := range owners {
		testkit.Eventually(t, "the owner has handled all", func() bool { waiting, _, _ := sub.Pending(); return waiting == 0 })
	}
	run := s.do("", nil, `{"op":"end","run":"r","state":"completed","sent_bytes":23}`)
	testkit.Must(t, runs.Settle(t.Context(), s.deps))

	var got []string
	testkit.Must(t, scan(t.Context(), s.client, "STATUS", status.Subject(s.c, "engine"), func(_ uint64, _ nats.Header, data []byte) bool {
		var m storedStatus
		testkit.Must(t, json.Unmarshal(data, &m))
		got = append(got, m.Text)
		return true
	}))
	slices.Sort(got)
	if want := []string{"acknowledged", "acknowledged delta", "delta", "of no run", "of the run", "plain", "plain"}; !slices.Equal(got, want) {
		t.Errorf("stored %q, want %q", got, want)
	}
	if parts := s.get("r").Parts; run.State != status.RunCompleted || parts["a"] != "delta" || parts["b"] != "acknowledged delta" {
		t.Errorf("the run is %s with the text %q", run.State, parts)
	}
}

func TestRunCompletesAfterRetryOfForwardedDeltaWithoutID(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	forwarded, err := s.deps.Ingest.SubscribeSync(runs.StatusSubject)
	testkit.Must(t, err)
	const payload = `{"run":"r","append":"a","text":"A"}`
	rejected := s.message("engine", payload, s.inbox().Subject)
	s.forward(rejected)
	m, err := forwarded.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	id := m.Header.Get(status.HeaderMsgID)
	if id == "" {
		t.Fatal("the forwarded delta has no id")
	}
	rejected.Header = natsproto.AppendField(rejected.Header[:0], status.HeaderMsgID, id)
	s.Lost(rejected, status.ErrUnavailable)
	s.check("the retry", s.publish("engine", payload), nil)
	s.do("", nil, `{"op":"end","run":"r","state":"completed"}`)
}

func TestRequestThatWaitsForAnOwnerSurvivesItsElection(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	var attempts atomic.Int32
	deps := s.deps
	deps.Clustered = true
	deps.IsLeader = func() bool { return false }
	deps.HasOwner = func() bool { return true }
	deps.HasStateSubscriber = func(subject string) bool {
		attempts.Add(1)
		return s.deps.HasStateSubscriber(subject)
	}
	node := runs.New(deps, runs.Options{})
	testkit.Must(t, node.Start(t.Context()))
	defer node.Crash()

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan *status.Error, 1)
	go func() {
		_, statusErr := node.Do(ctx, s.c, runs.Sender{Role: runs.RoleService}, []byte(`{"op":"start","run":"r"}`))
		result <- statusErr
	}()
	owner := s.connect(natsconf.ComponentRuns)
	defer owner.Close()
	for attempts.Load() < 10 && len(result) == 0 { // an announcement coincides with some attempt
		for range 100 {
			testkit.Must(t, owner.Publish("runs.elected", nil))
		}
		testkit.Must(t, owner.FlushTimeout(testkit.WaitLimit))
	}
	cancel()
	if statusErr := <-result; statusErr == nil || !strings.Contains(statusErr.Description, "no node owns the runs") {
		t.Errorf("got %v, want the request to wait until it is cancelled", statusErr)
	}
}

// Nodes of release 0.9 choose among these subjects by the request's fields.
func TestOwnerTakesRequestsOfPreviousRelease(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.deps.Clustered = true
	s.deps.HasOwner = func() bool { return false }
	s.restart()
	testkit.Eventually(t, "the owner takes requests", func() bool { return s.deps.HasStateSubscriber("runs.request") })
	s.do("", nil, `{"op":"start","run":"r"}`)
	node := s.connect(natsconf.ComponentRuns)
	defer node.Close()
	get := `{"conversation":"` + string(s.c) + `","role":"service","request":{"op":"get","run":"r"}}`
	for _, subject := range []string{"runs.request", "runs.extended", "runs.conditional", "runs.job"} {
		reply, err := node.Request(subject, []byte(get), testkit.WaitLimit)
		testkit.Must(t, err)
		if !strings.Contains(string(reply.Data), `"state":"running"`) {
			t.Errorf("%s: got %s", subject, reply.Data)
		}
	}

	s.appendUnanswered("r", "text")
	for _, c := range []struct{ fields, want string }{{`"takes_count":true,`, "sent_bytes"}, {"", `"state":"completed"`}} {
		end := `{"conversation":"` + string(s.c) + `","role":"service",` + c.fields + `"request":{"op":"end","run":"r","state":"completed"}}`
		reply, err := node.Request("runs.request", []byte(end), testkit.WaitLimit)
		testkit.Must(t, err)
		if !strings.Contains(string(reply.Data), c.want) {
			t.Errorf("%s: got %s", end, reply.Data)
		}
	}
}

func TestPartitionedOwnerDeniesNoRunOfItsSuccessor(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	var isPartitioned atomic.Bool
	s.deps.Clustered = true
	s.deps.HasOwner = func() bool { return false }
	s.deps.CheckWritable = func() error {
		if isPartitioned.Load() {
			return errors.New("no quorum")
		}
		return nil
	}
	s.restart()
	testkit.Eventually(t, "the node owns the runs", s.Recovered)
	s.do("", nil, `{"op":"start","run":"known"}`)
	s.do("", status.ErrRunNotFound, `{"op":"get","run":"other"}`)

	isPartitioned.Store(true)
	s.do("", status.ErrUnavailable, `{"op":"get","run":"other"}`)
	s.do("", nil, `{"op":"get","run":"known","parts":false}`)
}
