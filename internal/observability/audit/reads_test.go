package audit_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/observability/audit"
)

func TestPollingIsRecordedEveryFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		reads := audit.NewReads(func(e audit.Event) { got = append(got, e.Actor+" "+e.Reason+" of "+string(e.Conversation)) })
		reads.Record("ann", "c1", "history")
		reads.Record("bob", "c1", "history")
		reads.Record("ann", "c2", "history")
		reads.Record("ann", "c1", "runs")
		for range 400 {
			time.Sleep(time.Second)
			reads.Record("ann", "c1", "history")
		}
		want := []string{"ann read history of c1", "bob read history of c1", "ann read history of c2", "ann read runs of c1", "ann read history of c1"}
		if !slices.Equal(got, want) {
			t.Errorf("recorded %q, want %q", got, want)
		}
	})
}
