package state_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

func TestLateTicksDoNotPostponeTimeoutsForEver(t *testing.T) {
	t.Parallel()
	const timeout, stall = 20 * time.Second, 1500 * time.Millisecond
	begin := time.Unix(1e9, 0)
	asked := map[string]status.Question{"q": {State: status.QuestionOpen, AskedAt: begin, ExpiresAt: begin.Add(timeout)}}
	for name, rec := range map[string]*state.Record{
		"worker":   {Run: status.Run{State: status.RunRunning, Timeout: timeout.String()}},
		"queue":    {Run: status.Run{State: status.RunRunning, Queued: true, QueueTimeout: timeout.String()}, QueuedAt: begin},
		"question": {Run: status.Run{State: status.RunWaiting, Questions: asked}},
	} {
		for _, lateEvery := range []int{1, 10, 50} {
			var clock state.Clock
			var timer state.Timer
			timer.SetTimeout(rec)
			now := begin.Add(-time.Minute)
			for ; now.Before(begin); now = now.Add(state.TickInterval) {
				clock.Advance(now, false, time.Time{})
			}
			clock.Restart(&timer, now)
			ticks := 0
			for e := (*state.Event)(nil); e == nil && ticks < 1000; ticks++ {
				now = now.Add(state.TickInterval)
				if ticks%lateEvery == 0 {
					now = now.Add(stall)
				}
				clock.Advance(now, false, time.Time{})
				e, _ = clock.Due(rec, timer, state.Family{})
			}
			waited, listened := now.Sub(begin), time.Duration(ticks)*state.TickInterval
			if name != "worker" { // a deadline is a time of day
				listened = waited
			}
			if waited < timeout || listened > timeout+3*stall {
				t.Errorf("%s, one of %d ticks late: due after %v and %d ticks", name, lateEvery, waited, ticks)
			}
		}
	}
}

func TestAnswerThatWaitedInAStallArrivesInTime(t *testing.T) {
	t.Parallel()
	for _, stall := range []time.Duration{2 * time.Second, 9 * time.Second, time.Hour} {
		var clock state.Clock
		now := time.Unix(1e9, 0)
		for range 100 {
			now = now.Add(state.TickInterval)
			clock.Advance(now, false, time.Time{})
		}
		q := status.Question{State: status.QuestionOpen, AskedAt: now.Add(-time.Second), ExpiresAt: now.Add(time.Millisecond)}
		rec := &state.Record{Run: status.Run{State: status.RunWaiting, Questions: map[string]status.Question{"q": q}}}
		clock.Advance(now.Add(stall), false, time.Time{})
		if e, left := clock.Due(rec, state.Timer{}, state.Family{}); e != nil || left < 2*time.Second || left > stall {
			t.Errorf("after a stall of %v: %+v, with %v left", stall, e, left)
		}
	}
}
