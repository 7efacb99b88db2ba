package catalog_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

const day = 24 * time.Hour

// calendar is a catalog that keeps runs for a day, with simulated time.
type calendar struct {
	*catalog.Catalog
	t           *testing.T
	now         time.Time
	links       map[string]time.Time // by run
	undelivered time.Time            // of the oldest webhook, if any
}

func newCalendar(t *testing.T, webhooks bool) *calendar {
	t.Parallel()
	c := &calendar{t: t, now: time.Unix(1e9, 0), links: map[string]time.Time{}}
	c.Catalog = catalog.New(catalog.Options{
		StorageBytes: 1 << 20, MaxAge: day, Webhooks: webhooks, Yield: func() bool { return false },
		LinkedUntil: func(_ status.ConversationID, run string) time.Time { return c.links[run] },
	})
	return c
}

func (c *calendar) start(run status.Run) *state.Record {
	run.Conversation, run.State, run.StartedAt = cmp.Or(run.Conversation, "c"), status.RunRunning, c.StartTime(c.now)
	rec := &state.Record{Run: run}
	c.Add(catalog.NewEntry(rec, 0))
	return rec
}

func (c *calendar) end(rec *state.Record) {
	rec.State, rec.EndedAt = status.RunCompleted, c.now
	c.Update(c.Lookup(rec.Conversation, rec.ID), rec)
}

func (c *calendar) askForApproval(id, turn string) *state.Record {
	c.end(c.start(status.Run{ID: turn, Exclusive: "chat"}))
	return c.start(status.Run{ID: id, Exclusive: "chat-approval", Metadata: fmt.Appendf(nil, `{"turn":%q}`, turn)})
}

// after lets time pass, and checks which runs are left.
func (c *calendar) after(d time.Duration, want ...string) {
	c.t.Helper()
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(time.Minute) {
		if c.WantsDeliveries(c.now) {
			c.RecordDeliveries(cmp.Or(c.undelivered, c.now), c.now)
		}
		c.Archive(c.now, func(*catalog.Entry) bool { return true })
		due, _ := c.TakeDue(c.now)
		for _, e := range due {
			for _, e := range append(slices.Clone(e.Steps()), e) {
				c.Remove(e)
			}
		}
	}
	var got []string
	for _, e := range c.Of("c") {
		got = append(got, e.ID)
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("%q are left, want %q", got, want)
	}
}

func TestChatOutlastsItsApproval(t *testing.T) {
	c := newCalendar(t, false)
	c.end(c.start(status.Run{ID: "t1", Exclusive: "chat"}))
	c.end(c.start(status.Run{ID: "job"}))
	first := c.askForApproval("a2", "t2")
	c.after(30*day, "t1", "t2", "a2")
	c.end(first)
	second := c.askForApproval("a3", "t3")
	c.after(day-time.Hour, "t1", "t2", "a2", "t3", "a3")
	c.after(2*time.Hour, "t3", "a3") // a series of approvals does not keep a chat forever
	c.end(second)
	c.after(day + time.Hour)
}

func TestPromptApprovalKeepsNoEarlierTurn(t *testing.T) {
	c := newCalendar(t, false)
	c.end(c.start(status.Run{ID: "t1", Exclusive: "chat"}))
	c.after(day/2, "t1")
	c.end(c.askForApproval("a2", "t2"))
	c.after(day/2+time.Hour, "t2", "a2")
}

func TestAnsweredRunOutlastsItsWebhook(t *testing.T) {
	c := newCalendar(t, true)
	answered := status.Run{ID: "answered", Questions: map[string]status.Question{"q": {State: status.QuestionAnswered}}}
	c.undelivered = c.now
	c.end(c.start(answered))
	c.end(c.start(status.Run{ID: "plain"}))
	c.after(2*day, "answered")
	c.undelivered = time.Time{}
	c.after(time.Hour, "answered") // its job is in the queue
	c.after(time.Hour + time.Minute)
	c.end(c.start(answered))
	c.after(day + 2*time.Minute)
}

func TestEvictionTakesReferencedRunsLast(t *testing.T) {
	c := newCalendar(t, false)
	c.askForApproval("a", "t")
	for i := range 300 {
		c.end(c.start(status.Run{ID: "job", Conversation: status.ConversationID(fmt.Sprint(i))}))
	}
	c.after(time.Hour, "t", "a")
	if c.Bytes() > c.Limit() {
		t.Errorf("%d bytes are in use", c.Bytes())
	}
}

func TestCancelIsKeptUntilItsWorkerCannotCome(t *testing.T) {
	c := newCalendar(t, false)
	job := c.start(status.Run{ID: "job", QueueTimeout: "168h"})
	job.State, job.QueuedAt, job.EndedAt = status.RunCancelled, c.now, c.now
	c.Update(c.Lookup("c", "job"), job)
	c.ResizeRecord(c.Lookup("c", "job"), 1<<20) // the storage is full
	c.after(8*day-time.Hour, "job")
	c.after(2 * time.Hour)
}

func TestLinkKeepsWholeJobUntilItEnds(t *testing.T) {
	c := newCalendar(t, false)
	for _, id := range []string{"a", "b", "unshared"} {
		job := c.start(status.Run{ID: id})
		c.end(c.start(status.Run{ID: id + ".step", Parent: id}))
		c.end(job)
	}
	c.links["a"] = c.now.Add(7 * day)
	c.links["b.step"] = c.now.Add(7 * day)
	for id, want := range map[string]time.Duration{"a": 7 * day, "a.step": 7 * day, "unshared.step": day} {
		if got := c.KeptUntil(c.Lookup("c", id), c.now).Sub(c.now); got != want {
			t.Errorf("%s is kept for %v, want %v", id, got, want)
		}
	}
	c.after(3*day, "a", "a.step", "b", "b.step")
	delete(c.links, "b.step")
	c.after(3*day, "a", "a.step")
	c.after(day + time.Hour)
}
