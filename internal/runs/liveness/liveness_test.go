package liveness_test

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/runs/liveness"
	"github.com/statuswire/statuswire/status"
)

func TestSilenceBeginsWhenLastMessageLeaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tracker := liveness.NewTracker(func() error { return nil })
		var workers []liveness.Worker
		for attempt := range status.Attempt(3) {
			workers = append(workers, liveness.Worker{Conversation: "c", Run: "r", Attempt: attempt})
		}
		payload := []byte(`{"op":"heartbeat","run":"r","attempt":2}`)
		for i, done := range []func(){tracker.Hold("c", status.RunRequests, payload), tracker.Hold("c", "tool", payload)} {
			done()
			time.Sleep(time.Minute)
			want := time.Duration(i) * time.Minute
			if got := tracker.Report(t.Context(), workers); got.Lag != 0 || !maps.Equal(got.Silence, map[int]time.Duration{0: want, 2: want}) {
				t.Errorf("after message %d: %+v", i, got)
			}
		}
	})
}

func TestLastingReadDelayIsReportedAndBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const delay = 5 * time.Second
		tracker := liveness.NewTracker(func() error { time.Sleep(delay); return nil })
		for range 100 {
			tracker.Report(t.Context(), nil)
		}
		if lag := tracker.Report(t.Context(), nil).Lag; lag < delay-time.Second || lag > 2*delay {
			t.Errorf("the lag is %v", lag)
		}
		time.Sleep(delay)
	})
}

func TestPlainStatusDoesNotAllocate(t *testing.T) {
	tracker, payload := liveness.NewTracker(nil), []byte(`{"text":"a dry run"}`)
	if n := testing.AllocsPerRun(10, func() { tracker.Hold("c", "tool", payload) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestMalformedPayloadDoesNotPanic(t *testing.T) {
	t.Parallel()
	const valid = ` {"r\u0075n":1,"run":"r\ud83d\n","attempt":"next","x":[{"run":-1e3}],"op":"end"}`
	for i := range len(valid) {
		for j := i; j <= len(valid); j++ {
			liveness.WorkerOf("c", status.RunRequests, []byte(valid[i:j]))
			liveness.WorkerOf("c", "tool", []byte(valid[:i]+valid[j:]))
		}
	}
}

func TestEscapedFieldNameCountsAsHeartbeat(t *testing.T) {
	t.Parallel()
	want := liveness.Worker{Conversation: "c", Run: "r", Attempt: 1}
	if got, _ := liveness.WorkerOf("c", "tool", []byte(`{"text":"a","ru\u006e":"r"}`)); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
