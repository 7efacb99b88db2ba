package failures_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/status"
)

// flood returns a function that records one failure in each of 1,000 conversations.
func flood(log *failures.Log) func() {
	ids := make([]status.ConversationID, 1000)
	for i := range ids {
		ids[i] = status.ConversationID(fmt.Sprint("c", i))
	}
	return func() {
		for _, id := range ids {
			log.Record(failures.Kind{Key: "busy", Transport: failures.NATS, Operation: failures.Publish}, id, "overloaded")
		}
	}
}

func TestFloodIsCountedWithoutAllocatingOrDisplacing(t *testing.T) {
	var log failures.Log
	log.Record(failures.Kind{Key: "quiet"}, "c", "rare")
	if n := testing.AllocsPerRun(9, flood(&log)); n != 0 {
		t.Errorf("%v allocations", n)
	}
	entries, counts := log.Recent(), map[string]uint64{}
	for _, e := range entries {
		counts[e.Key] += e.Count
	}
	if len(entries) != 22 || counts["quiet"] != 1 || counts["busy"] != 10_000 || entries[0].Conversation != "c999" {
		t.Errorf("%v in %+v", counts, entries)
	}
}

func TestLogIsBoundedAndExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log failures.Log
		for i := range 300 {
			time.Sleep(time.Second)
			log.Record(failures.Kind{Code: i}, "", strings.Repeat("é", 1000))
		}
		entries := log.Recent()
		if len(entries) != 128 || entries[0].Code != 299 || entries[127].Code != 172 || len(entries[0].Reason) > 330 {
			t.Errorf("%d entries, the first is %+v", len(entries), entries[0])
		}
		if both := failures.Merge(append(entries, entries...)); len(both) != 128 || both[0].Count != 2 {
			t.Errorf("merged into %d entries, the first is %+v", len(both), both[0])
		}
		time.Sleep(25 * time.Hour)
		if n := len(log.Recent()); n != 0 {
			t.Errorf("%d entries after a day", n)
		}
	})
}

func FuzzReasonOmitsValues(f *testing.F) {
	for _, value := range []string{"secret", `a" field "b`, `\`, strings.Repeat("x", 100)} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		var log failures.Log
		log.Record(failures.Kind{Code: status.ErrBadHeader.ErrCode}, "", `header "X" is `+status.Quote(value))
		if got := log.Recent()[0].Reason; got != `header "X" is "…"` {
			t.Error(got)
		}
	})
}

func BenchmarkRecord1000(b *testing.B) {
	record := flood(new(failures.Log))
	for b.Loop() {
		record()
	}
}
