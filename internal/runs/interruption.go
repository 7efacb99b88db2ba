package runs

import (
	"cmp"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// An open run that may have lost some of its worker's writes must not continue: it could
// complete with a gap in its text, or accept a second answer. The server ends it as failed,
// with one of these reasons as its error.
const (
	reasonRestored = "the run was interrupted by a restore from a backup"
	reasonPowerCut = "the server lost recent writes, as in a power cut, so the run may be incomplete"
	reasonExpired  = "retention removed statuses of the run before they were saved"
	reasonDamaged  = "stored text of the run is missing or unreadable"
	reasonMissing  = "a delta was rejected with a temporary error, and was not published again with the same id"
	reasonRejected = "a delta that was published without a reply subject was rejected: "
)

// interruptRevGap is added to the rev of an interrupted run, and exceeds the number of events
// that a run can have. Workers ignore a rev that they have seen, and viewers reload a run whose
// rev jumps.
const interruptRevGap = 1 << 20

// interrupt marks the run to be failed by the next failIfInterrupted. The caller must hold mu.
func (r *run) interrupt(reason string) { r.interruption = cmp.Or(r.interruption, reason) }

// failIfInterrupted ends an open run if interrupt was called, or if its text turns out to be
// damaged. It precedes every change of a recovered run. The caller must hold r.writeMu.
func (o *owner) failIfInterrupted(r *run) error {
	if r.rec.State.Ended() {
		return nil
	}
	if err := o.ensureText(r); err != nil {
		return err
	}
	o.mu.Lock()
	reason, deleted := r.interruption, r.deleted
	o.mu.Unlock()
	if reason == "" || deleted {
		return nil
	}
	o.deps.Logger.Warn("ending a run as failed", "conversation", string(r.c), "run", r.id, "reason", reason)
	text, err := strictjson.Encode(reason)
	if err != nil {
		return err
	}
	return o.commit(r, event{Kind: eventEnded, Rev: r.rec.Rev + interruptRevGap, State: status.RunFailed, Error: text}, nil)
}
