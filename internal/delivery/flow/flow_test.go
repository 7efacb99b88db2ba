package flow_test

import (
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/flow"
)

// load is a simulated publisher. The server behind the backlog takes 20 statuses per millisecond.
type load struct {
	conversations, perMilli, millis int
	window                          int // limit of waiting statuses; 0 for none
}

type outcome struct {
	sent, taken      int
	quietWait, drain time.Duration
}

// simulate runs the load beside a light conversation, and checks the order of each conversation.
func simulate(t *testing.T, l load) (o outcome) {
	t.Helper()
	const quiet = -1
	var b flow.Backlog[int]
	now, budget, last := time.Unix(1e9, 0), 0, map[int]int{}
	for ms := 0; ms < l.millis || b.Len() > 0; ms++ {
		now = now.Add(time.Millisecond)
		for i := 0; ms < l.millis && i < l.perMilli && (l.window == 0 || b.Len() < l.window); i++ {
			o.sent++
			b.Push(strconv.Itoa(o.sent%l.conversations), &flow.Entry[int]{Value: o.sent, Bytes: 200, Arrived: now})
		}
		if ms%50 == 0 {
			b.Push("quiet", &flow.Entry[int]{Value: quiet, Arrived: now, Light: true})
		}
		for budget = min(budget, 0) + 20; budget > 0 && b.Len() > 0; {
			b.Take(func(e *flow.Entry[int]) {
				switch wait := now.Sub(e.Arrived); {
				case e.Value == quiet:
					o.quietWait = max(o.quietWait, wait)
				case e.Value <= last[e.Value%l.conversations]:
					t.Fatalf("status %d is out of order", e.Value)
				default:
					last[e.Value%l.conversations] = e.Value
					o.taken, budget = o.taken+1, budget-1
				}
			})
		}
		o.drain = time.Duration(ms-l.millis) * time.Millisecond
	}
	if o.taken != o.sent || b.Bytes() != 0 || o.quietWait > 10*time.Millisecond {
		t.Errorf("%+v: %+v, with %d bytes left", l, o, b.Bytes())
	}
	return o
}

func TestFloodIsDelayedWhileServerStaysBusy(t *testing.T) {
	for _, conversations := range []int{1, 10, 100, 1000, 100_000} {
		if o := simulate(t, load{conversations: conversations, perMilli: 50, millis: 3000}); o.drain > 4500*time.Millisecond {
			t.Errorf("%d conversations: %+v", conversations, o)
		}
	}
}

func TestLimitedLoadIsOnlyDelayed(t *testing.T) {
	for name, l := range map[string]load{
		"burst":                {conversations: 10, perMilli: 300, millis: 100},
		"four default windows": {conversations: 10, perMilli: 30, millis: 3000, window: 16_000},
		"large window":         {conversations: 1000, perMilli: 300, millis: 3000, window: 20_000},
	} {
		if o := simulate(t, l); o.drain > 1500*time.Millisecond {
			t.Errorf("%s: %+v", name, o)
		}
	}
}

func TestMeterFindsLightSenders(t *testing.T) {
	var m flow.Meter
	now := time.Now()
	for i := range 10_000 {
		if m.Add(strconv.Itoa(i%1000), 1, now) {
			t.Fatalf("status %d of an even load is light", i)
		}
	}
	if !m.Add("quiet", 1, now) || m.Add("large", flow.Cost(64<<10), now) {
		t.Error("a small status of a new sender must be light, and a large one not")
	}
	now = now.Add(time.Minute)
	if m.Add("next", 10, now) || !m.Add("large", 1, now) {
		t.Error("the earlier load still counts")
	}
}

// fill sends until the window is closed, and returns the last marker.
func fill(w *flow.Window) (marker int64) {
	for w.Open() {
		marker = max(marker, w.Sent(1))
	}
	return marker
}

func timeWait(w *flow.Window) time.Duration {
	start := time.Now()
	w.Wait(nil, time.After(time.Second), func() {})
	return time.Since(start)
}

func TestWindowFollowsStorage(t *testing.T) {
	for _, size := range []int{1, 256} {
		synctest.Test(t, func(t *testing.T) {
			w := flow.NewWindow(size, func() int { return 0 })
			marker := fill(w)
			if marker != int64(size) || !w.OpenForLight() {
				t.Errorf("closed at %d; open for light senders: %t", marker, w.OpenForLight())
			}
			time.AfterFunc(10*time.Millisecond, func() { w.Confirm(marker) })
			if d := timeWait(w); d != 10*time.Millisecond {
				t.Errorf("waited %v for a reply that took 10 ms", d)
			}
			fill(w)
			if d := timeWait(w); d != 250*time.Millisecond {
				t.Errorf("waited %v for a lost reply", d)
			}
		})
	}
}

func TestWindowFollowsDeliveryOnAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queued atomic.Int64
		here, there, gone := flow.NewPressure(), flow.NewPressure(), make(chan struct{})
		go there.Run(gone, func() int { return int(queued.Load()) }, here.Receive)
		w := flow.NewWindow(256, here.Remote)
		queued.Store(1500)
		there.Observe(1500)
		synctest.Wait()
		if d := timeWait(w); d != time.Second || !w.OpenForLight() {
			t.Errorf("waited %v; open for light senders: %t", d, w.OpenForLight())
		}
		queued.Store(4000)
		timeWait(w)
		if w.OpenForLight() {
			t.Error("light senders may overflow the queue")
		}
		w.IgnoreDelivery(true)
		if !w.Open() {
			t.Error("delivery is not ignored")
		}
		w.IgnoreDelivery(false)
		close(gone)
		if d := timeWait(w); d > 50*time.Millisecond {
			t.Errorf("waited %v for a node that is gone", d)
		}
	})
}

func TestMonitorLogsEachOverloadOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		m := flow.NewMonitor(slog.New(slog.NewTextHandler(&log, nil)))
		for range 2 {
			for range 11 {
				m.Report(2, 1, func() string { return "c1" })
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(time.Minute)
		}
		if m.Total() != 3*time.Second || strings.Count(log.String(), "\n") != 6 || strings.Count(log.String(), "duration=1.5s rejected=22 dropped=11") != 2 {
			t.Errorf("total %v, log:\n%s", m.Total(), &log)
		}
	})
}

func TestIntakePausesOnlyWhileThatCostsNoThroughput(t *testing.T) {
	for name, c := range map[string]struct {
		gap         time.Duration // between statuses
		duringPause int           // statuses that arrive meanwhile
		least, most time.Duration // paused within 10 s
	}{
		"quiet":                      {time.Millisecond, 1, 0, 0},
		"busy":                       {125 * time.Microsecond, 8, 7 * time.Second, 10 * time.Second},
		"waits for acknowledgements": {125 * time.Microsecond, 0, 0, 300 * time.Millisecond},
	} {
		var l flow.Linger
		var paused time.Duration
		start, waiting := time.Now(), 0
		for now := start; now.Sub(start) < 10*time.Second; now = now.Add(c.gap) {
			if l.After(1+waiting, now) {
				now, paused, waiting = now.Add(flow.LingerTime), paused+flow.LingerTime, c.duringPause
			} else {
				waiting = 0
			}
		}
		if paused < c.least || paused > c.most {
			t.Errorf("%s: paused for %v", name, paused)
		}
	}
}
