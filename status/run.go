package status

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// HeaderRun marks the stored statuses of a started run. Only the server sets it.
const HeaderRun = "Status-Run"

// Values of HeaderRun.
const (
	RunHeaderDelta  = "delta"  // its text was appended to a part
	RunHeaderEvent  = "event"  // the server reports a change of the run
	RunHeaderStatus = "status" // any other status of the run
	// RunHeaderCurrent is never stored. With runs=live, it marks a message whose payload is the Run.
	RunHeaderCurrent = "current"
)

// HeaderText marks a message that continues or replaces a part of a run, for a subscriber with text=live.
const HeaderText = "Status-Text"

// MustDeliver reports whether the headers are those of a run's delta or event. No filter may
// skip these, because a subscriber builds the run from them.
func MustDeliver(header map[string][]string) bool {
	v := header[HeaderRun]
	return len(v) > 0 && v[0] != RunHeaderStatus
}

// RunRequests replaces the category in the subject of a service's RunRequest: status.<c>._run.
// No real category begins with an underscore.
const RunRequests Category = "_run"

// EdgeRun is the verb of a user's RunRequest: edge.<c>.run. It needs a grant that covers all
// of the conversation's statuses and its history.
const EdgeRun = "run"

// RunState is the state of a run.
type RunState string

// The states. A run is waiting while it has an open question. The last four end it; only a later
// attempt can restart a run that has failed or timed out.
const (
	RunRunning   RunState = "running"
	RunWaiting   RunState = "waiting"
	RunCompleted RunState = "completed"
	RunFailed    RunState = "failed"
	RunCancelled RunState = "cancelled"
	RunTimedOut  RunState = "timed_out"
)

// Ended reports whether the state ends a run.
func (s RunState) Ended() bool {
	return s == RunCompleted || s == RunFailed || s == RunCancelled || s == RunTimedOut
}

// Values of Question.State.
const (
	QuestionOpen     = "open"
	QuestionAnswered = "answered"
	QuestionExpired  = "expired" // its timeout passed
	QuestionClosed   = "closed"  // it was withdrawn, or the run was cancelled or ended first
)

// Errors of runs.
var (
	ErrRunNotFound        = &Error{404, 20301, "run is not found"}
	ErrRunEnded           = &Error{409, 20302, "run has ended"}
	ErrRunNotCancelable   = &Error{409, 20303, "run cannot be cancelled"}
	ErrQuestionNotFound   = &Error{404, 20304, "question is not found"}
	ErrQuestionClosed     = &Error{409, 20305, "question is no longer open"}
	ErrQuestionExists     = &Error{409, 20306, "another question has this id"}
	ErrBadAnswer          = &Error{400, 20307, "answer is invalid"}
	ErrRunLimit           = &Error{400, 20308, "a limit on runs is reached"}
	ErrRunReserved        = &Error{400, 20309, "only the server reports a run's state"}
	ErrRunIDReused        = &Error{409, 20310, "another status of the run has this id"}
	ErrWrongAttempt       = &Error{409, 20311, "attempt is not the run's current one"}
	ErrAttemptTaken       = &Error{409, 20312, "another worker has started this attempt"}
	ErrRunExclusive       = &Error{409, 20313, "another run with this label is open"}
	ErrRunNotNewest       = &Error{409, 20314, "another run with this label is the newest"}
	ErrRunCancelRequested = &Error{409, 20315, "run was cancelled first"}
	ErrNotApprover        = &Error{403, 20316, "user is not an approver of the question"}
	ErrBadParent          = &Error{400, 20317, "run cannot be a step of this parent"}
	ErrRunHeld            = &Error{409, 20319, "another worker holds the run"}
	ErrRunDeleted         = &Error{409, 20320, "run was deleted"}
)

// Attempt is the number of an attempt of a run, from 1. Zero means that none is given.
type Attempt int

// NextAttempt starts the attempt after the run's current one. In JSON it is "next".
const NextAttempt Attempt = -1

const maxAttempt = 1<<31 - 1

// MarshalJSON implements json.Marshaler.
func (a Attempt) MarshalJSON() ([]byte, error) {
	if a == NextAttempt {
		return []byte(`"next"`), nil
	}
	return strconv.AppendInt(nil, int64(a), 10), nil
}

// UnmarshalJSON implements json.Unmarshaler. It also accepts a number in a string, as it comes
// from a header or an environment variable.
func (a *Attempt) UnmarshalJSON(data []byte) error {
	switch n, err := strconv.Atoi(strings.Trim(string(data), `"`)); {
	case string(data) == "null":
	case string(data) == `"next"`:
		*a = NextAttempt
	case err != nil || n < 1 || n > maxAttempt:
		return ErrBadRequest.Withf("attempt is %s: use a whole number from 1 to %d", Quote(string(data)), maxAttempt)
	default:
		*a = Attempt(n)
	}
	return nil
}

// RunRequest is an operation on a run. Op is start, heartbeat, update, release, end, ask, withdraw,
// cancel, answer, get or list. Durations are in the syntax of time.ParseDuration, and may have days, as in "7d".
type RunRequest struct {
	Op          string          `json:"op"`
	Run         string          `json:"run,omitempty"`
	Question    string          `json:"question,omitempty"`
	Title       string          `json:"title,omitempty"`
	Timeout     string          `json:"timeout,omitempty"`
	Cancelable  *bool           `json:"cancelable,omitempty"`
	Controllers []UserID        `json:"controllers,omitzero"`
	Metadata    json.RawMessage `json:"metadata,omitempty"`
	State       RunState        `json:"state,omitempty"` // for list, a comma-separated selection
	Error       json.RawMessage `json:"error,omitempty"`
	Result      json.RawMessage `json:"result,omitempty"`
	Text        string          `json:"text,omitempty"`
	Options     []string        `json:"options,omitempty"`
	Value       json.RawMessage `json:"value,omitempty"`
	Parts       *bool           `json:"parts,omitempty"`
	Wait        string          `json:"wait,omitempty"`
	Rev         *uint64         `json:"rev,omitempty"`
	Limit       int             `json:"limit,omitempty"`
	Cursor      string          `json:"cursor,omitempty"`
	Attempt     Attempt         `json:"attempt,omitempty"`
	Resume      bool            `json:"resume,omitempty"`
	Worker      string          `json:"worker,omitempty"` // a random token that claims the attempt
	Exclusive   string          `json:"exclusive,omitempty"`
	IfNewest    *string         `json:"if_newest,omitempty"`
	Replace     bool            `json:"replace,omitempty"`
	User        UserID          `json:"user,omitempty"`      // for whom a key cancels or answers
	AskedAt     time.Time       `json:"asked_at,omitzero"`   // of the question that the user saw
	IfExists    bool            `json:"if_exists,omitempty"` // a start must not create the run

	Queued       bool     `json:"queued,omitempty"` // the start is not a worker's
	QueueTimeout string   `json:"queue_timeout,omitempty"`
	KeepTimeout  bool     `json:"keep_timeout,omitempty"` // after a release, Timeout replaces the default QueueTimeout
	Parent       string   `json:"parent,omitempty"`       // makes the run a step; for list, selects the steps
	Steps        *bool    `json:"steps,omitempty"`        // false omits steps from a list
	Approvers    []UserID `json:"approvers,omitzero"`
	NeedsWorker  bool     `json:"needs_worker,omitempty"`

	Job        bool   `json:"job,omitempty"`         // the start follows the rules for jobs
	RetryIn    string `json:"retry_in,omitempty"`    // after a release, when the next worker is expected
	WithParent bool   `json:"with_parent,omitempty"` // only its parent's worker continues the released step
	Tail       bool   `json:"tail,omitempty"`        // a get returns only the end of a long text

	TypedResult json.RawMessage `json:"typed_result,omitempty"` // see Run.TypedResult

	// SentBytes, in an end or a release, is the length of the text in all deltas that the worker has
	// sent in this attempt. The run fails if fewer bytes have arrived.
	SentBytes *int `json:"sent_bytes,omitempty"`

	// InternalError is the whole error, for services, operators and webhooks. Users see only Error.
	InternalError json.RawMessage `json:"internal_error,omitempty"`
}

// Run is the reply to a RunRequest.
type Run struct {
	ID              string              `json:"id"`
	Conversation    ConversationID      `json:"conversation"`
	State           RunState            `json:"state"`
	Title           string              `json:"title"`
	Rev             uint64              `json:"rev"` // grows with each event
	Timeout         string              `json:"timeout"`
	Cancelable      bool                `json:"cancelable"`
	CancelRequested bool                `json:"cancel_requested"`
	CancelledBy     UserID              `json:"cancelled_by,omitempty"`
	Controllers     []UserID            `json:"controllers,omitzero"`  // sent only to services
	CanControl      *bool               `json:"can_control,omitempty"` // sent only to users
	Metadata        json.RawMessage     `json:"metadata,omitempty"`
	StartedAt       time.Time           `json:"started_at"`
	EndedAt         time.Time           `json:"ended_at,omitzero"`
	Error           json.RawMessage     `json:"error,omitempty"`
	Result          json.RawMessage     `json:"result,omitempty"`
	Questions       map[string]Question `json:"questions,omitzero"`
	Attempt         Attempt             `json:"attempt,omitempty"` // 0 only from a server without attempts
	Exclusive       string              `json:"exclusive,omitempty"`
	Replace         bool                `json:"replace,omitempty"`
	LastHeartbeat   time.Time           `json:"last_heartbeat,omitzero"` // sent only to operators
	// KeptUntil is a time before which the run does not expire. It is sent only to a read-only link.
	KeptUntil time.Time `json:"kept_until,omitzero"`
	// Resumed is set if the attempt was started with resume. False means that the run did not exist.
	Resumed *bool `json:"resumed,omitempty"`
	// Queued means that the run is open and no worker holds it. QueueTimeout limits that time. If it
	// is empty, Timeout does.
	Queued       bool   `json:"queued,omitempty"`
	QueueTimeout string `json:"queue_timeout,omitempty"`
	// NoReturnAttempt is the last attempt that passed the point of no return, or 0.
	NoReturnAttempt Attempt `json:"no_return_attempt,omitempty"`
	// Parent is the id of the run that this one is a step of. Children is nil for a run without steps.
	Parent   string      `json:"parent,omitempty"`
	Children *StepCounts `json:"children,omitempty"`
	// Job means that the attempt was started as a job. Retries then counts the attempts that followed a
	// failure, and not those after a postponement or an approval.
	Job     bool `json:"job,omitempty"`
	Retries int  `json:"retries,omitempty"`
	// FailedAttempts has the last five failures that a retry has followed, the oldest first. Lists omit it.
	FailedAttempts []FailedAttempt `json:"failed_attempts,omitempty"`
	// RetryAt is when a queued run expects its next worker, if the last one has said so.
	RetryAt time.Time `json:"retry_at,omitzero"`
	// TakenAt is when the first worker took a run that was created as queued.
	TakenAt time.Time `json:"taken_at,omitzero"`
	// TypedResult is the result in a form that keeps the types of the worker's language. The server
	// does not interpret it, and sends it only to services.
	TypedResult json.RawMessage `json:"typed_result,omitempty"`
	// UserError is what users see in place of Error. It is set only if Error is an internal error, which
	// the server sends only to services and operators.
	UserError json.RawMessage `json:"user_error,omitempty"`

	// The fields below are set only in the reply to get. More is the cursor of the remaining
	// text, if there is any.
	Parts    map[string]string `json:"parts,omitzero"`
	Progress json.RawMessage   `json:"progress,omitempty"`
	UpToSeq  uint64            `json:"up_to_seq,omitempty"`
	Epoch    string            `json:"epoch,omitempty"`
	More     string            `json:"more,omitempty"`
	// Omitted has, for each part that RunRequest.Tail has cut, the number of bytes before it.
	Omitted map[string]int `json:"omitted,omitempty"`
	// PartCategories has, with RunRequest.Tail, the categories of each part's deltas. It also lists the parts that
	// only earlier attempts have had.
	PartCategories map[string][]Category `json:"part_categories,omitempty"`
	// PartOrder has, with RunRequest.Tail, the names of Parts in the order in which they were first written.
	PartOrder []string `json:"part_order,omitempty"`
}

// FailedAttempt says why a run was retried.
type FailedAttempt struct {
	// Number is the attempt as users see it: for a job, Run.Retries plus one, and otherwise Run.Attempt.
	Number int             `json:"number"`
	State  RunState        `json:"state"` // RunFailed or RunTimedOut
	Error  json.RawMessage `json:"error,omitempty"`
	At     time.Time       `json:"at"`
	// UserError is as in Run.
	UserError json.RawMessage `json:"user_error,omitempty"`
}

// StepCounts counts the steps of a run by state. Running does not include Queued.
type StepCounts struct {
	Queued    int `json:"queued"`
	Running   int `json:"running"`
	Waiting   int `json:"waiting"`
	Completed int `json:"completed"`
	Failed    int `json:"failed"`
	Cancelled int `json:"cancelled"`
	TimedOut  int `json:"timed_out"`
}

// Question is a question that a run has asked its users.
type Question struct {
	Text      string          `json:"text"`
	Options   []string        `json:"options,omitempty"`
	Metadata  json.RawMessage `json:"metadata,omitempty"`
	State     string          `json:"state"`
	AskedAt   time.Time       `json:"asked_at"`
	ExpiresAt time.Time       `json:"expires_at"`
	Answer    *Answer         `json:"answer,omitempty"`
	Attempt   Attempt         `json:"attempt,omitempty"` // in which it was asked; 0 for the first
	// Approvers, unless nil, are the users who may answer, in place of the run's controllers.
	Approvers []UserID `json:"approvers,omitzero"`
	// CanAnswer is sent only to users, and only for a question with Approvers.
	CanAnswer *bool `json:"can_answer,omitempty"`
	// NeedsWorker means that the run still times out without heartbeats while the question is open.
	NeedsWorker bool `json:"needs_worker,omitempty"`
}

// Answer is the first valid answer to a Question.
type Answer struct {
	User  UserID          `json:"user"`
	Value json.RawMessage `json:"value"`
	At    time.Time       `json:"at"`
}

// Text returns the answer's value if it is a string, such as one of the question's options, and
// otherwise its JSON. Value itself has the quotes of a string.
func (a Answer) Text() string {
	var text string
	if json.Unmarshal(a.Value, &text) != nil {
		return string(a.Value)
	}
	return text
}

// Decode stores the answer's value in v, as json.Unmarshal does. The user has chosen the value, so
// expect one of another type.
func (a Answer) Decode(v any) error { return json.Unmarshal(a.Value, v) }

// ValidRunID reports whether s is a valid id for a run, a part or a question: 1 to 256 bytes of
// UTF-8 without control characters. URLs cannot carry "." and "..", and U+FFFD may stand for any
// invalid byte, so those are invalid too.
func ValidRunID(s string) bool {
	if s == "" || s == "." || s == ".." || len(s) > maxRunIDBytes {
		return false
	}
	return !strings.ContainsFunc(s, func(r rune) bool { return r == utf8.RuneError || unicode.IsControl(r) })
}

const maxRunIDBytes = 256

// ErrorOf returns the error in a reply that Error.Response encoded, and nil for other replies.
func ErrorOf(reply []byte) *Error {
	var r struct{ Error *Error }
	if !bytes.HasPrefix(reply, []byte(`{"error":`)) || json.Unmarshal(reply, &r) != nil {
		return nil
	}
	return r.Error
}
