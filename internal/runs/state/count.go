package state

import (
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// The server cannot notice a delta that it never got, or that a restored copy of its data lacks. So a
// worker that leaves says how many bytes it has sent. More bytes than that are no fault: the run may
// have another writer. See ADR 0069.

// ChecksText reports whether the outcome of a request depends on Facts.Received.
func (r Record) ChecksText(req status.RunRequest) bool {
	mayChange := !r.State.Ended() || r.isTimedOutJob()
	return mayChange && (req.SentBytes != nil || req.State == status.RunCompleted)
}

// LacksBytes reports whether the current attempt has fewer bytes than its worker has sent.
func (r Record) LacksBytes(req status.RunRequest, received text.Received) bool {
	return req.SentBytes != nil && *req.SentBytes > received.Bytes-r.InheritedBytes
}

// LacksCount reports whether a request would complete a run whose text may have a hole.
func LacksCount(req status.RunRequest, received text.Received) bool {
	return req.State == status.RunCompleted && received.HasUnanswered && req.SentBytes == nil
}

// checkCount corrects next, the result of an end or a release, if text is missing.
func (r Record) checkCount(next Record, req status.RunRequest, facts Facts) (Outcome, error) {
	completes := next.State == status.RunCompleted
	switch {
	case completes && LacksCount(req, facts.Received):
		return Outcome{}, status.ErrBadRequest.Withf(
			`run %q has had a delta without a reply subject, which can be lost unnoticed: end it again with "sent_bytes", `+
				`the sum of the UTF-8 lengths of "text" in all deltas of this attempt, counting a repeated delta once`,
			r.ID)
	case !r.LacksBytes(req, facts.Received):
		return Outcome{Record: next, Changed: true}, nil
	case req.Op == runop.End && !completes: // the worker's own error says more
		next.Restored = true
		return Outcome{Record: next, Changed: true}, nil
	}
	out := Outcome{Record: r.Interrupt(ReasonBytesMissing, facts.Now), Changed: true}
	if completes {
		out.Refusal = status.ErrRunEnded.Withf("run %q has ended as failed: %s (%d of %d have arrived)",
			r.ID, ReasonBytesMissing, facts.Received.Bytes-r.InheritedBytes, *req.SentBytes)
	}
	return out, nil
}
