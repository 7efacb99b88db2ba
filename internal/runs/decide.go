package runs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	defaultQuestionTimeout = 24 * time.Hour
	// maxQuestionBytes keeps a record, with all its answers, within one NATS message.
	maxQuestionBytes = 512 << 10
)

// decide returns the event that a request causes in an existing run. Both results are nil for a
// retry of a request that has taken effect. The same id alone does not make a retry: an answer
// counts only for the question that the user saw.
func decide(rec record, c call, maxQuestions int) (*event, error) {
	if c.Role == RoleUser && !rec.controlledBy(c.User) {
		return nil, status.ErrNotTheirs.Withf("%s", status.NotTheirs(string(c.Conversation)))
	}
	if statusErr := checkAttempt(rec.Run, c.Request.Attempt); statusErr != nil && c.Role == RoleService {
		return nil, statusErr
	}
	switch c.Request.Op {
	case runop.End:
		return decideEnd(rec, c.Request)
	case runop.Ask:
		return decideAsk(rec, c.Request, c.TextDigest, maxQuestions)
	case runop.Cancel:
		return decideCancel(rec, c.User)
	case runop.Answer:
		return decideAnswer(rec, c.Request, c.User)
	}
	// A node of a later version has forwarded it.
	return nil, status.ErrUnavailable.Withf("the node that owns the runs does not support %s: retry after it is upgraded", status.Quote(c.Request.Op))
}

func decideEnd(rec record, req status.RunRequest) (*event, error) {
	switch {
	case req.State == rec.State && sameJSON(req.Error, rec.Error) && sameJSON(req.Result, rec.Result):
		return nil, nil
	case rec.State.Ended():
		return nil, runEndedError(rec.ID)
	}
	return &event{Kind: eventEnded, State: req.State, Error: req.Error, Result: req.Result}, nil
}

func decideAsk(rec record, req status.RunRequest, digest string, maxQuestions int) (*event, error) {
	expires := time.Now().UTC().Add(durationOr(req.Timeout, defaultQuestionTimeout))
	e := &event{Kind: eventAsked, Question: req.Question, Text: req.Text, TextDigest: digest, Options: req.Options, Metadata: req.Metadata, ExpiresAt: expires}
	q, asked := rec.Questions[req.Question]
	sameText := q.Text == req.Text && cmp.Or(rec.Digests[req.Question], digest) == digest
	switch same := asked && sameText && slices.Equal(q.Options, req.Options) && sameJSON(q.Metadata, req.Metadata); {
	case same && q.State == status.QuestionClosed && !rec.State.Ended() && !rec.CancelRequested: // an earlier attempt ended
		return e, nil
	case same:
		return nil, nil
	case rec.State.Ended():
		return nil, runEndedError(rec.ID)
	case asked:
		return nil, status.ErrQuestionExists.Withf("run %q has another question %q: use a new id", rec.ID, req.Question)
	}
	stored, err := strictjson.Encode(rec.Questions)
	if err != nil {
		return nil, err
	}
	if n := len(rec.Questions); n >= maxQuestions || len(stored)+n*maxAnswerBytes > maxQuestionBytes {
		return nil, status.ErrRunLimit.Withf("run %q has %d questions and no room for another (runs.questions)", rec.ID, n)
	}
	return e, nil
}

func decideCancel(rec record, user status.UserID) (*event, error) {
	switch {
	case rec.CancelRequested && rec.CancelledBy == user:
		return nil, nil
	case rec.State.Ended():
		return nil, runEndedError(rec.ID)
	case !rec.Cancelable:
		return nil, status.ErrRunNotCancelable.Withf("run %q cannot be cancelled", rec.ID)
	case rec.CancelRequested:
		return nil, nil
	}
	return &event{Kind: eventCancel, User: user}, nil
}

func decideAnswer(rec record, req status.RunRequest, user status.UserID) (*event, error) {
	q, asked := rec.Questions[req.Question]
	choice, isText := strictjson.Text(req.Value)
	if !asked {
		return nil, status.ErrQuestionNotFound.Withf("run %q has no question %q", rec.ID, req.Question)
	}
	if statusErr := rec.checkSeen(req.Question, req.Attempt); statusErr != nil {
		return nil, statusErr
	}
	switch {
	case q.Answer != nil && q.Answer.User == user && sameJSON(q.Answer.Value, req.Value):
		return nil, nil
	case q.State != status.QuestionOpen:
		return nil, status.ErrQuestionClosed.Withf("question %q is %s", req.Question, q.State)
	case req.Value == nil || len(q.Options) > 0 && (!isText || !slices.Contains(q.Options, choice)):
		return nil, status.ErrBadAnswer.Withf("value is missing, or not one of the question's options")
	}
	return &event{Kind: eventAnswered, Question: req.Question, User: user, Value: req.Value}, nil
}

func (r record) controlledBy(u status.UserID) bool {
	return OpenRun{Controllers: r.Controllers}.ControlledBy(u)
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
