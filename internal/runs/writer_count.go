package runs

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// lateDeltaWait is how long an end waits for deltas that it may have overtaken on another connection.
const lateDeltaWait = time.Second

// settleReceived brings state.Facts.Received up to date, if the request depends on it. The caller must
// hold r.writeMu.
func (w *writer) settleReceived(r *run, rec state.Record, req status.RunRequest) error {
	if !rec.ChecksText(req) {
		return nil
	}
	if rec.State.Ended() {
		if err := w.storage.reloadText(r); err != errTextIncomplete {
			return err
		}
		return nil // the count reveals it
	}
	deadline := time.Now()
	if state.CheckAttempt(rec.Run, req.Attempt) == nil {
		deadline = deadline.Add(lateDeltaWait)
	}
	for {
		if err := w.pipeline.drain(r); err != nil {
			return err
		}
		if !rec.LacksBytes(req, w.factsOf(r).Received) || time.Now().After(deadline) {
			return nil
		}
		pause.For(w.ctx.Done(), lateDeltaWait/50)
	}
}
