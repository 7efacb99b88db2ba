package runs

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/runs/liveness"
	"github.com/statuswire/statuswire/status"
)

// silenceCheck finds out whether overdue workers are silent, or the server has delayed them.
type silenceCheck struct {
	*term
	table   *table
	runs    []*run
	workers []liveness.Worker
	askedAt time.Duration // a reading of the clock
}

// startSilenceCheckLocked checks the runs of table.unconfirmed in the background.
func (t *table) startSilenceCheckLocked(now time.Time) {
	if t.checkingSilence || len(t.unconfirmed) == 0 {
		return
	}
	c := silenceCheck{term: t.term, table: t, askedAt: t.clock.Elapsed}
	overdue := t.unconfirmed
	t.unconfirmed = map[*run]struct{}{}
	for r := range overdue {
		t.yieldLocked()
		switch {
		case !t.clock.Unconfirmed(&r.rec, r.timer):
		case len(r.queue) > 0: // its worker waits for storage
			t.restartTimeoutLocked(r, now)
		default:
			c.runs = append(c.runs, r)
			c.workers = append(c.workers, liveness.Worker{Conversation: r.Conversation, Run: r.ID, Attempt: r.rec.Attempt})
		}
	}
	t.checkingSilence = c.runs != nil
	if t.checkingSilence {
		go c.run() // exits when the term ends, at the latest
	}
}

func (c silenceCheck) run() {
	reports := c.collect()
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	defer func() { c.table.checkingSilence = false }()
	if reports == nil { // the next tick tries again
		return
	}
	for i, r := range c.runs {
		report := reports[i/itemsPerMessage]
		if silence, delayed := report.Silence[i%itemsPerMessage]; delayed {
			c.table.clock.Heard(&r.timer, time.Now(), silence)
		}
		r.timer.Confirm(c.askedAt - max(report.Lag, report.Lags[i%itemsPerMessage]))
		c.table.yieldLocked()
	}
}

// collect returns a report for each itemsPerMessage workers, once the messages that the nodes have
// passed on are handled. It returns nil after a failure.
func (c silenceCheck) collect() (reports []liveness.Report) {
	for workers := range slices.Chunk(c.workers, itemsPerMessage) {
		report, complete := c.deps.Nodes.Delays(c.ctx, workers)
		if !complete {
			return nil
		}
		reports = append(reports, report)
	}
	if c.deps.Clustered {
		if err := natsconn.AwaitHandlers(c.ctx, c.deps.Ingest, requestTimeout); err != nil {
			return nil
		}
	}
	if !pause.For(c.ctx.Done(), handoverTime) {
		return nil
	}
	return reports
}

// recordRejectedAsHeartbeat counts a status that the owner has no capacity for as a heartbeat.
func (t *table) recordRejectedAsHeartbeat(c status.ConversationID, fields status.RunFields) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.loaded[t.catalog.Lookup(c, fields.Run)]; r != nil && r.rec.CheckStatusAttempt(fields) == nil {
		t.recordHeartbeatLocked(r, time.Now())
	}
}
