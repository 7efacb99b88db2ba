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
		reads.Note("ann", "c1", "history")
		reads.Note("bob", "c1", "history")
		reads.Note("ann", "c2", "history")
		reads.Note("ann", "c1", "runs")
		for range 400 {
			time.Sleep(time.Second)
			reads.Note("ann", "c1", "history")
		}
		want := []string{"ann read history of c1", "bob read history of c1", "ann read history of c2", "ann read runs of c1", "ann read history of c1"}
		if !slices.Equal(got, want) {
			t.Errorf("recorded %q, want %q", got, want)
		}
	})
}
