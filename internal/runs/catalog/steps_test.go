package catalog_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/status"
)

func TestStepsExpireWithTheirParent(t *testing.T) {
	c := newCalendar(t, false)
	job := c.start(status.Run{ID: "job"})
	c.end(c.start(status.Run{ID: "early", Parent: "job"}))
	late := c.start(status.Run{ID: "late", Parent: "job"})
	c.after(2*day, "job", "early", "late")
	c.end(job)
	c.after(2*day, "job", "early", "late")
	c.end(late)
	c.after(day-time.Hour, "job", "early", "late")
	c.after(2 * time.Hour)
}

func TestEvictionLeavesTheRecordsOfAnOpenJob(t *testing.T) {
	c := newCalendar(t, false)
	job := c.start(status.Run{ID: "job"})
	c.end(c.start(status.Run{ID: "step", Parent: "job"}))
	step := c.Lookup("c", "step")
	c.ResizeText(step, 1<<20)
	wantVictim := func(id string, keepsRecord bool) {
		t.Helper()
		c.now = c.now.Add(time.Hour)
		c.Archive(c.now, func(*catalog.Entry) bool { return true })
		if got := c.PlanEviction(c.now); len(got) != 1 || got[0].ID != id || got[0].KeepsRecord() != keepsRecord {
			t.Fatalf("the victims are %+v, want %s", got, id)
		}
	}
	wantVictim("step", true)
	c.end(job)
	wantVictim("job", false)
}

func TestStepWithoutItsParentHasNoControllers(t *testing.T) {
	c := newCalendar(t, false)
	orphan := c.start(status.Run{ID: "step", Parent: "job"})
	c.start(status.Run{ID: "job"}) // another run with the same id
	if got := orphan.ControllersIn(c.Lookup("c", "step").Family()); got == nil || len(got) > 0 {
		t.Errorf("the controllers are %#v", got)
	}
	c.end(orphan)
	c.after(2*day, "job")
}
