package status

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

// HeaderRun marks the stored statuses of a started run. Only the server sets it.
const HeaderRun = "Status-Run"

// Values of HeaderRun.
const (
	RunHeaderDelta  = "delta"  // its text was appended to a part
	RunHeaderEvent  = "event"  // the server reports a change of the run
	RunHeaderStatus = "status" // any other status of the run
)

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

// The states. A run is waiting while it has an open question. The last four are final.
const (
	RunRunning   RunState = "running"
	RunWaiting   RunState = "waiting"
	RunCompleted RunState = "completed"
	RunFailed    RunState = "failed"
	RunCancelled RunState = "cancelled"
	RunTimedOut  RunState = "timed_out"
)

// Ended reports whether the state is final.
func (s RunState) Ended() bool {
	return s == RunCompleted || s == RunFailed || s == RunCancelled || s == RunTimedOut
}

// Values of Question.State.
const (
	QuestionOpen     = "open"
	QuestionAnswered = "answered"
	QuestionExpired  = "expired" // its timeout passed
	QuestionClosed   = "closed"  // the run was cancelled or ended first
)

// Errors of runs.
var (
	ErrRunNotFound      = &Error{404, 20301, "run is not found"}
	ErrRunEnded         = &Error{409, 20302, "run has ended"}
	ErrRunNotCancelable = &Error{409, 20303, "run cannot be cancelled"}
	ErrQuestionNotFound = &Error{404, 20304, "question is not found"}
	ErrQuestionClosed   = &Error{409, 20305, "question is no longer open"}
	ErrQuestionExists   = &Error{409, 20306, "another question has this id"}
	ErrBadAnswer        = &Error{400, 20307, "answer is invalid"}
	ErrRunLimit         = &Error{400, 20308, "a limit on runs is reached"}
	ErrRunReserved      = &Error{400, 20309, "only the server reports a run's state"}
	ErrRunIDReused      = &Error{409, 20310, "another status of the run has this id"}
)

// RunRequest is an operation on a run. Op is start, heartbeat, end, ask, cancel, answer, get or
// list. Durations are in the syntax of time.ParseDuration.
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
}

// Run is the reply to a RunRequest.
type Run struct {
	ID              string              `json:"id"`
	Conversation    ConversationID      `json:"conversation"`
	State           RunState            `json:"state"`
	Title           string              `json:"title"`
	Rev             uint64              `json:"rev"` // number of events so far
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

	// The fields below are set only in the reply to get. More is the cursor of the remaining
	// text, if there is any.
	Parts    map[string]string `json:"parts,omitzero"`
	Progress json.RawMessage   `json:"progress,omitempty"`
	UpToSeq  uint64            `json:"up_to_seq,omitempty"`
	Epoch    string            `json:"epoch,omitempty"`
	More     string            `json:"more,omitempty"`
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
}

// Answer is the first valid answer to a Question.
type Answer struct {
	User  UserID          `json:"user"`
	Value json.RawMessage `json:"value"`
	At    time.Time       `json:"at"`
}

// ValidRunID reports whether s is a valid id for a run, a part or a question.
func ValidRunID(s string) bool {
	_, err := ParseConversationID(s)
	return err == nil
}

// RunFields holds the fields of a status that are relevant if it names a started run. They
// share the payload's bytes.
type RunFields struct {
	// Run is empty unless the field "run" is a valid id.
	Run string

	data, part, text []byte
	// ambiguous is true if "run" is repeated, or if "run" or "category" appears in a different
	// letter case.
	ambiguous bool
}

// RunFieldsOf extracts the run fields from the result of Normalize. If a field is repeated, the
// last value wins.
func RunFieldsOf(data []byte) (f RunFields) {
	if !mentionsRun(data) {
		return f
	}
	var run []byte
	forEachMember(data, func(name, value []byte) {
		switch string(name) {
		case "run":
			run, f.ambiguous = value, f.ambiguous || run != nil
		case "append":
			f.part = value
		case "text":
			f.text = value
		case "category":
		default:
			f.ambiguous = f.ambiguous || isName(name, "run") || isName(name, "category")
		}
	})
	f.data, f.Run = data, runID(run)
	return f
}

// mentionsRun reports whether the JSON may contain the string "run", in any letter case or
// escaped. It avoids a second parse for other statuses.
func mentionsRun(data []byte) bool {
	for rest := data; ; {
		i := bytes.IndexByte(rest, '"')
		if rest = rest[i+1:]; i < 0 || len(rest) < len(`run"`) {
			return false
		}
		if first := rest[0] | ' '; first != 'r' && rest[0] != '\\' {
			continue
		}
		if isName(rest[:4], `run"`) || bytes.Contains(rest[:min(len(rest), len(`ru\u00`))], []byte(`\u00`)) {
			return true
		}
	}
}

// isName compares field names case-insensitively, as encoding/json does.
func isName(name []byte, want string) bool { return bytes.EqualFold(name, []byte(want)) }

func runID(value []byte) string {
	if len(value) > 0 && value[0] == '"' {
		if id := unquote(value); ValidRunID(id) {
			return id
		}
	}
	return ""
}

// forEachMember calls f with the decoded name and the raw value of each member of a valid
// object.
func forEachMember(object []byte, f func(name, value []byte)) {
	s := scanner{data: object}
	s.skipSpace()
	_ = s.object(1, func(key, value span) *Error { // cannot fail: it was parsed before
		name := object[key.start+1 : key.end-1]
		if bytes.IndexByte(name, '\\') >= 0 {
			name = []byte(unquote(object[key.start:key.end]))
		}
		f(name, object[value.start:value.end])
		return nil
	})
}

// Impersonates returns the ids of the runs for which a subscriber could mistake this status for
// a run event. Decoders differ in how they treat repeated fields and letter case, so it
// considers every interpretation.
func (f RunFields) Impersonates(cat Category) (runs []string) {
	workflow, hasEventField := cat == "workflow", false
	if !f.ambiguous && (!workflow || f.Run == "") {
		return nil
	}
	forEachMember(f.data, func(name, value []byte) {
		switch {
		case isName(name, "run") && runID(value) != "":
			runs = append(runs, runID(value))
		case isName(name, "category") && value[0] == '"':
			workflow = workflow || unquote(value) == "workflow"
		case isName(name, "metadata") && value[0] == '{':
			forEachMember(value, func(name, _ []byte) {
				hasEventField = hasEventField || isName(name, "state") || isName(name, "run_event")
			})
		}
	})
	if !workflow || !hasEventField {
		return nil
	}
	return runs
}

// Delta returns the part and the text to append to it. Both are empty for a status without
// "append".
func (f RunFields) Delta() (part, text string, statusErr *Error) {
	if f.part == nil || f.part[0] == 'n' {
		return "", "", nil
	}
	if f.part[0] == '"' {
		part = unquote(f.part)
	}
	if !ValidRunID(part) {
		return "", "", ErrBadRequest.Withf("append is %s: name the part with 1 to 128 characters from A-Z a-z 0-9 _ -", Quote(string(f.part)))
	}
	if text = unquote(f.text); strings.ContainsRune(text, utf8.RuneError) && hasLoneSurrogate(f.text) {
		return "", "", ErrNotUTF8.Withf("text has half of a surrogate pair: send both halves in one status")
	}
	return part, text, nil
}

// hasLoneSurrogate reports whether a valid JSON string has an escaped surrogate that is not
// part of a pair.
func hasLoneSurrogate(raw []byte) bool {
	unit := func(i int) rune {
		if raw[i] != '\\' || raw[i+1] != 'u' {
			return 0
		}
		n, _ := strconv.ParseUint(string(raw[i+2:i+6]), 16, 16)
		return rune(n)
	}
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\\' {
			continue
		}
		if r := unit(i); utf16.IsSurrogate(r) {
			if i += len(`\ud83d`); utf16.DecodeRune(r, unit(i)) == utf8.RuneError {
				return true
			}
		}
		i++
	}
	return false
}

// ErrorOf returns the error in a reply that Error.Response encoded, and nil for other replies.
func ErrorOf(reply []byte) *Error {
	var r struct{ Error *Error }
	if !bytes.HasPrefix(reply, []byte(`{"error":`)) || json.Unmarshal(reply, &r) != nil {
		return nil
	}
	return r.Error
}
