//go:build integration

package app_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// publishDeltas appends n times "x" to a run, with the default limit of unacknowledged messages,
// and returns how many were rejected.
func publishDeltas(t *testing.T, s runsServer, c string, n int) (rejected int) {
	_, nc := newRunPublisher(t, s)
	js, _ := jetstream.New(nc) // fails only for an invalid option
	var acks []jetstream.PubAckFuture
	for i := range n {
		ack, err := js.PublishAsync("status."+c+".engine", []byte(`{"run":"r","append":"a","text":"x"}`),
			jetstream.WithMsgID(fmt.Sprint(i)), jetstream.WithStallWait(testkit.WaitLimit))
		if err != nil {
			t.Error(err)
			break
		}
		acks = append(acks, ack)
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case <-ack.Err():
			rejected++
		}
	}
	return rejected
}

func TestAsynchronousPublishersAreSlowedDown(t *testing.T) { // not parallel: it saturates the machine
	s := startRunsServer(t, app.Options{})
	const deltas = 30_000
	var services sync.WaitGroup
	defer services.Wait()
	for _, c := range []string{"c1", "c2", "c3", "c4"} {
		s.operator.want(t, "PUT /conversations/"+c, `{"owner":"alice"}`, 201, "")
		s.service.want(t, "PUT /"+c+"/runs/r", "", 200, "")
		services.Go(func() {
			if rejected := publishDeltas(t, s, c, deltas); rejected > 0 {
				t.Errorf("%s: %d deltas were rejected", c, rejected)
				return
			}
			s.service.want(t, "POST /"+c+"/runs/r/end", `{"state":"completed"}`, 200, "")
			s.service.want(t, "GET /"+c+"/runs/r", "", 200, `"`+strings.Repeat("x", deltas)+`"`)
		})
		// Services that begin one after the other make the backlog grow in steps.
		testkit.Eventually(t, "the service has begun", func() bool {
			_, run := s.service.do(t, "GET /"+c+"/runs/r", "")
			return t.Failed() || strings.Contains(run, strings.Repeat("x", deltas/5))
		})
	}
}

func TestRunDoesNotCompleteWithoutRejectedDeltas(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Broadcaster.MaxPendingBytes, opts.Broadcaster.MaxInFlight = 256<<10, 2
	s := startRunsServer(t, opts)
	const deltas = 2000
	for _, c := range []string{"ignored", "retried"} {
		s.operator.want(t, "PUT /conversations/"+c, `{"owner":"alice"}`, 201, "")
		s.service.want(t, "PUT /"+c+"/runs/r", "", 200, "")
		if publishDeltas(t, s, c, deltas) == 0 {
			t.Fatal("no delta was rejected")
		}
	}
	s.service.want(t, "POST /ignored/runs/r/end", `{"state":"completed"}`, 409, "a delta was rejected")
	s.alice.want(t, "GET /ignored/runs/r", "", 200, `"state":"failed"`)

	_, nc := newRunPublisher(t, s)
	for i := range deltas {
		_, err := nc.Request("status.retried.engine", fmt.Appendf(nil, `{"run":"r","append":"a","text":"x","id":"%d"}`, i), testkit.WaitLimit)
		testkit.Must(t, err)
	}
	s.service.want(t, "POST /retried/runs/r/end", `{"state":"completed"}`, 200, "")
	s.alice.want(t, "GET /retried/runs/r", "", 200, `"`+strings.Repeat("x", deltas)+`"`)
}
