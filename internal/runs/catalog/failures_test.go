package catalog_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/status"
)

func TestOnlyRecentFailuresCount(t *testing.T) {
	c := newCalendar(t, false)
	for _, id := range []string{"first", "second"} {
		rec := c.start(status.Run{ID: id})
		rec.State, rec.EndedAt = status.RunFailed, c.now
		c.Update(c.Lookup("c", id), rec)
		c.now = c.now.Add(time.Hour)
	}
	for hours, want := range []int{0, 1, 2, 2} {
		if got := c.FailedSince(c.now.Add(-time.Duration(hours) * time.Hour)); got != want {
			t.Errorf("%d runs failed within %d hours, want %d", got, hours, want)
		}
	}
}
