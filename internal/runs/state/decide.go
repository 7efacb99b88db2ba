package state

import (
	"bytes"
	"encoding/json"
	"reflect"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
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
}

// Outcome is the result of an accepted request.
type Outcome struct {
	// Record is the run after the request. Its Pending is the event to publish, if there is one.
	Record Record
	// Changed is false for a heartbeat, and for a retry of a request that has taken effect.
	Changed bool
	// Reply may be sent once a changed record is stored.
	Reply status.Run
}

// Decide applies a write or a heartbeat to a run. rec is zero if the run does not exist, and is
// not modified. The caller checks what depends on other runs or on the stored text.
func Decide(rec Record, req Request, facts Facts) (Outcome, error) {
	rec.Pending, rec.PendingKey = nil, ""
	next, err := nextRecord(rec, req, facts)
	if err == nil && next.Pending != nil {
		next.PendingKey = req.Key
		_, err = next.Pending.Status(next.ID) // an event that cannot be published must not be stored
	}
	if err != nil {
		return Outcome{}, err
	}
	changed := next.Pending != nil || next.Worker != rec.Worker || next.Attempt != rec.Attempt
	return Outcome{next, changed, next.View(req.Role, req.User)}, nil
}

func nextRecord(rec Record, req Request, facts Facts) (Record, error) {
	switch {
	case req.Op == runop.Start && rec.Rev == 0:
		return start(req, facts.Now)
	case req.Op == runop.Start:
		return rec.startAgain(req.RunRequest, facts)
	case rec.Rev == 0:
		return rec, NotFoundError(req.Run)
	}
	e, err := eventFor(rec, req, facts)
	if e == nil {
		return rec, err
	}
	return rec.After(*e, facts.Now), nil
}

// eventFor returns the event that a request causes in an existing run. Both results are nil for a
// retry of a request that has taken effect.
func eventFor(rec Record, req Request, facts Facts) (*Event, error) {
	if req.Role == RoleUser && !rec.controlledBy(req.User) {
		return nil, status.ErrNotTheirs.Withf("%s", status.NotTheirs(string(req.Conversation)))
	}
	if statusErr := CheckAttempt(rec.Run, req.Attempt); statusErr != nil && req.Role == RoleService {
		return nil, statusErr
	}
	switch req.Op {
	case runop.Heartbeat:
		return nil, nil
	case runop.End:
		return decideEnd(rec, req.RunRequest)
	case runop.Ask:
		return decideAsk(rec, req.RunRequest, req.TextDigest, facts)
	case runop.Cancel:
		return decideCancel(rec, req.User)
	case runop.Answer:
		return decideAnswer(rec, req.RunRequest, req.User)
	}
	// A node of a later version has forwarded it.
	return nil, status.ErrUnavailable.Withf("the node that owns the runs does not support %s: retry after it is upgraded", status.Quote(req.Op))
}

func decideEnd(rec Record, req status.RunRequest) (*Event, error) {
	switch {
	case req.State == rec.State && sameJSON(req.Error, rec.Error) && sameJSON(req.Result, rec.Result):
		return nil, nil
	case rec.State.Ended():
		return nil, EndedError(rec.ID)
	}
	return &Event{Kind: EventEnded, State: req.State, Error: req.Error, Result: req.Result}, nil
}

func decideCancel(rec Record, user status.UserID) (*Event, error) {
	switch {
	case rec.CancelRequested && rec.CancelledBy == user:
		return nil, nil
	case rec.State.Ended():
		return nil, EndedError(rec.ID)
	case !rec.Cancelable:
		return nil, status.ErrRunNotCancelable.Withf("run %q cannot be cancelled", rec.ID)
	case rec.CancelRequested:
		return nil, nil
	}
	return &Event{Kind: EventCancel, User: user}, nil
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
