package state

import (
	"bytes"
	"encoding/json"
	"reflect"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// Role says who sends a request.
type Role string

// The roles.
const (
	RoleService  Role = "service"
	RoleUser     Role = "user"
	RoleOperator Role = "operator"
)

// Request is a result of ParseRequest, from a sender who has access to the conversation.
type Request struct {
	status.RunRequest // with RoleUser, its User is always set
	Conversation      status.ConversationID
	Role              Role
	Key               string // the name of the key that acts for User, if any
	TextDigest        string // identifies the whole text of a question, if Text is cut
}

// Facts is what the rules need to know besides the record and the request.
type Facts struct {
	Now          time.Time
	MaxQuestions int
	// PowerCut is when the server last found that unsynced writes were lost, or zero.
	PowerCut time.Time
	// Written means that a status was accepted for which Record.IsTakenByStatus was true.
	Written bool
	// TimeoutIn is the result of Clock.UntilSilent.
	TimeoutIn time.Duration
	// HasOutput means that the run has text or progress, which the record may not show yet.
	HasOutput bool
	// TextIncomplete means that the stored text is damaged or has a gap.
	TextIncomplete bool
	// Received is up to date if Record.ChecksText is true.
	Received text.Received
	Family
}

// Outcome is the result of an accepted request.
type Outcome struct {
	// Record is the run after the request. Its Pending is the event to publish, if there is one.
	Record Record
	// Changed is false for most heartbeats, and for a retry of a request that has taken effect.
	Changed bool
	// Refusal, if set, is the reply, although the record changes.
	Refusal *status.Error
}

// Decide applies a write or a heartbeat to a run. rec is zero if the run does not exist, and is
// not modified. The caller checks the limits and the stored text, and applies Record.FollowUp. The
// reply is the View of the last record.
func Decide(rec Record, req Request, facts Facts) (Outcome, error) {
	rec.Pending = nil
	rec.PendingKey = ""
	next, err := nextRecord(rec, req, facts)
	if err == nil && len(next.Metadata) > maxMergedMetadataBytes {
		err = status.ErrRunLimit.Withf("the metadata of run %q would exceed %d bytes: reuse its keys",
			rec.ID, maxMergedMetadataBytes)
	}
	if err == nil && next.Pending != nil {
		next.PendingKey = req.Key
		_, err = next.Pending.Status(next.ID) // an event that cannot be published must not be stored
	}
	if err != nil {
		return Outcome{}, err
	}
	if rec.Job && rec.Worker != "" && next.Worker != rec.Worker {
		next = next.withFormerWorker(rec.Worker)
	}
	changed := next.Pending != nil || next.Worker != rec.Worker || next.Attempt != rec.Attempt || next.origin() != rec.origin()
	if changed && rec.ChecksText(req.RunRequest) {
		return rec.checkCount(next, req.RunRequest, facts)
	}
	return Outcome{Record: next, Changed: changed}, nil
}

func nextRecord(rec Record, req Request, facts Facts) (Record, error) {
	switch {
	case req.Op == runop.Start && rec.Rev == 0:
		return start(req, facts)
	case req.Op == runop.Start:
		next, err := rec.startAgain(req.RunRequest, facts)
		return next.keepingFailureOf(rec, facts.Now), err
	case rec.Rev == 0:
		return rec, NotFoundError(req.Run)
	}
	if statusErr := rec.checkSender(req, facts); statusErr != nil {
		return rec, statusErr
	}
	req.RunRequest = rec.keepingErrorInternal(req.RunRequest)
	switch req.Op {
	case runop.Release:
		return rec.release(req.RunRequest, facts)
	case runop.Update:
		return rec.passNoReturn(facts)
	case runop.End:
		return rec.end(req, facts)
	case runop.Ask:
		return rec.ask(req, facts)
	}
	e, err := eventFor(rec, req, facts)
	if e == nil {
		return rec, err
	}
	return rec.After(*e, facts.Now), nil
}

// checkSender returns an error unless the request is from the current attempt, or from a user who
// may decide.
func (r Record) checkSender(req Request, facts Facts) *status.Error {
	approvers := r.Questions[req.Question].Approvers
	switch {
	case req.Role == RoleService:
		return CheckAttempt(r.Run, req.Attempt)
	case req.Role != RoleUser:
	case credential.IsLink(req.User):
		return status.ErrNotGranted.Withf("a read-only link cannot cancel a run or answer its questions")
	case approvers != nil && !Controls(approvers, req.User):
		return status.ErrNotApprover.Withf("only the approvers of question %q may answer it", req.Question)
	case approvers == nil && !Controls(r.ControllersIn(facts.Family), req.User): // programs rely on this code
		return status.ErrNotTheirs.Withf("only the controllers of run %q may cancel it or answer its questions", r.ID)
	}
	return nil
}

// eventFor returns the event that a request causes in an existing run. Both results are nil for a
// retry of a request that has taken effect.
func eventFor(rec Record, req Request, facts Facts) (*Event, error) {
	switch req.Op {
	case runop.Heartbeat:
		return rec.rejoinEvent(facts.Family), nil
	case runop.Withdraw:
		return decideWithdraw(rec, req.Question)
	case runop.Cancel:
		return decideCancel(rec, req.User, facts)
	case runop.Answer:
		return decideAnswer(rec, req.RunRequest, req.User)
	}
	// A node of a later version has forwarded it.
	return nil, status.ErrUnavailable.Withf("the node that owns the runs does not support %s: retry after it is upgraded",
		status.Quote(req.Op))
}

// sameJSON compares JSON values, ignoring field order and string escapes, which may differ in a
// retry.
func sameJSON(a, b json.RawMessage) bool { return reflect.DeepEqual(decodeJSON(a), decodeJSON(b)) }

func decodeJSON(data json.RawMessage) (v any) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	_ = d.Decode(&v) // already validated, or empty
	return v
}
