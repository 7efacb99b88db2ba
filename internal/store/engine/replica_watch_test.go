package engine

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchReportsMissingAndStaleCopiesButNotOrdinaryLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := replicaSample{Answered: true}
		w := newReplicaWatch([]stream{{name: "S"}}, func(context.Context, stream) replicaSample { return s })
		// look takes n samples, two seconds apart, in each of which leader and copy advance. After
		// each the error must contain want; "" is no error.
		look := func(what string, n int, leader, own uint64, want string) {
			t.Helper()
			for i := range n {
				time.Sleep(2 * time.Second)
				s.Leader, s.Own = s.Leader+leader, s.Own+own
				w.Look(t.Context())
				if err := w.Err(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
					t.Fatalf("%s, sample %d: %v, want %q", what, i+1, err, want)
				}
			}
		}
		s.Fault = replicaUnassigned
		look("no copy at the start", 100, 10, 0, "copy of S is missing")
		s.Fault = ""
		look("a stalled copy", 100, 0, 0, "is behind: it has sequence 0 of 1000")
		look("a copy that keeps pace far behind", 100, 100, 100, "is behind")
		look("it has nearly caught up", 1, 100, 1090, "is behind")
		look("lag under load", 100, 100, 100, "")

		s.Answered = false
		look("an election", 20, 0, 0, "")
		s.Answered = true
		look("load after it", 5, 100, 100, "")
		look("a short stall", 5, 100, 0, "")
		look("its end", 1, 100, 600, "")
		look("load after it", 20, 100, 100, "")

		look("the start of a long stall", 6, 100, 0, "")
		look("a long stall", 5, 100, 0, "is behind")
		s.Leader = 5
		look("a stream restored to less", 1, 0, 0, "")

		s.Fault = replicaUnassigned
		look("a copy that was just taken away", 7, 0, 0, "")
		look("it stays away", 5, 0, 0, "is missing")
		s.Surplus = true
		look("enough others hold it", 5, 0, 0, "")

		w.Reset()
		s.Answered = false
		look("a restarted server", 5, 0, 0, "has not been compared")
	})
}
