package engine

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestReplicaWatchReportsMissingOrStaleButNotNormalLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := replicaSample{LeaderReplied: true}
		w := newReplicaWatch([]stream{{name: "S"}}, func(context.Context, stream) replicaSample { return s })
		// check takes n samples, two seconds apart, advancing the leader and the replica before
		// each. After each sample the error must contain want, or be nil if want is "".
		check := func(what string, n int, leader, own uint64, want string) {
			t.Helper()
			for i := range n {
				time.Sleep(2 * time.Second)
				s.LeaderSeq, s.LocalSeq = s.LeaderSeq+leader, s.LocalSeq+own
				w.Check(t.Context())
				if err := w.Err(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
					t.Fatalf("%s, sample %d: %v, want %q", what, i+1, err, want)
				}
			}
		}
		s.Fault = replicaUnassigned
		check("no copy at the start", 100, 10, 0, "copy of S is missing")
		s.Fault = ""
		check("a stalled copy", 100, 0, 0, "is behind: it has sequence 0 of 1000")
		check("a copy that keeps pace far behind", 100, 100, 100, "is behind")
		check("it has nearly caught up", 1, 100, 1090, "is behind")
		check("lag under load", 100, 100, 100, "")

		s.LeaderReplied = false
		check("an election", 20, 0, 0, "")
		s.LeaderReplied = true
		check("load after it", 5, 100, 100, "")
		check("a short stall", 5, 100, 0, "")
		check("its end", 1, 100, 600, "")
		check("load after it", 20, 100, 100, "")

		check("the start of a long stall", 6, 100, 0, "")
		check("a long stall", 5, 100, 0, "is behind")
		s.LeaderSeq = 5
		check("a stream restored to less", 1, 0, 0, "")

		s.Fault = replicaUnassigned
		check("a copy that was just taken away", 7, 0, 0, "")
		check("it stays away", 5, 0, 0, "is missing")
		s.Surplus = true
		check("enough others hold it", 5, 0, 0, "")

		w.Reset()
		s.LeaderReplied = false
		check("a restarted server", 5, 0, 0, "has not been compared")
	})
}
