package audit_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/status"
)

// A crash loses the events in open records. During ten minutes of continuous events, that is at
// most the last second at first, and at most the last minute later. A one-off event is written
// within a second.
func TestCrashLosesAtMostOneWindow(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		const step = 100 * time.Millisecond
		window, longest := time.Second, time.Duration(0)
		var open []time.Time // alice's unwritten events
		for i := range 10 * 60 * 10 {
			r.Record(refusalEvent)
			open = append(open, time.Now())
			once := refusalEvent
			once.User = status.UserID(fmt.Sprint("user", i))
			if i%100 == 0 {
				r.Record(once)
			}
			time.Sleep(step)
			for _, record := range s.take() {
				if record.User == refusalEvent.User {
					open = open[record.Count:]
					window = min(2*window, time.Minute)
				} else if late := time.Since(record.Time); late > time.Second {
					t.Errorf("one-off event was written after %v", late)
				}
			}
			if len(open) == 0 {
				continue
			}
			loss := time.Since(open[0])
			longest = max(longest, loss)
			if loss > window {
				t.Fatalf("after %v a crash would lose %v of events, want at most %v", time.Duration(i)*step, loss, window)
			}
		}
		if longest < 59*time.Second {
			t.Errorf("largest loss is %v, but audit.md says one minute", longest)
		}
	})
}

// Budgets are kept in memory, per process.
func TestBudgetsArePerNodeAndResetOnRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &memorySink{}
		small := audit.Budget{Burst: 16 << 10, PerSecond: 1}
		start := func(node string) *audit.Recorder {
			r := audit.NewWithWriter(s.write, audit.Options{Anonymous: small, Users: small, Node: node})
			if err := r.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			return r
		}
		// written records many distinct events and returns how many got their own record.
		written := func(r *audit.Recorder, node string) (anonymous, users int) {
			t.Helper()
			for i := range 1000 {
				r.Record(audit.Event{Kind: audit.KindDenied, Address: addressInNetwork(i), Reason: "token expired"})
				userEvent := refusalEvent
				userEvent.User = status.UserID(fmt.Sprint("user", i))
				r.Record(userEvent)
			}
			time.Sleep(time.Minute)
			for _, record := range s.take() {
				switch {
				case record.Node != node:
					t.Errorf("got a record from node %q, want %q", record.Node, node)
				case record.Kind == audit.KindDenied:
					anonymous++
				case record.Kind == audit.KindRefused:
					users++
				}
			}
			return anonymous, users
		}

		first, second := start("n1"), start("n2")
		anonymous, users := written(first, "n1")
		if anonymous < 20 || users < 20 || anonymous > 100 || users > 100 {
			t.Fatalf("16 KiB budgets allowed %d anonymous and %d user records", anonymous, users)
		}
		if again, gotUsers := written(first, "n1"); again > 1 || gotUsers > 1 {
			t.Errorf("with the budgets spent, %d and %d more are written", again, gotUsers)
		}
		if otherNode, gotUsers := written(second, "n2"); otherNode != anonymous || gotUsers != users {
			t.Errorf("second node wrote %d and %d, want %d and %d", otherNode, gotUsers, anonymous, users)
		}
		if err := first.Stop(context.Background()); err != nil {
			t.Error(err)
		}
		s.take()
		first = start("n1")
		if afterRestart, gotUsers := written(first, "n1"); afterRestart != anonymous || gotUsers != users {
			t.Errorf("after restart wrote %d and %d, want %d and %d", afterRestart, gotUsers, anonymous, users)
		}
		for _, r := range []*audit.Recorder{first, second} {
			if err := r.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		}
	})
}
