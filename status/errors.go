package status

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Errors for invalid identifiers. The Parse functions wrap them.
var (
	ErrBadConversationID = errors.New("bad conversation id")
	ErrBadCategory       = errors.New("bad category")
	ErrBadUserID         = errors.New("bad user id")
)

// Error is an error sent over the wire, in the format of the JetStream API. Statuswire's codes
// start at 20000 and nats-server's are lower, so ErrCode alone tells them apart.
//
// The Errors function and docs/reference/errors.md list the sentinels. errors.Is compares only
// ErrCode, so a received Error matches its sentinel whatever its description:
//
//	if errors.Is(err, status.ErrUnknownCategory) { … }
type Error struct {
	// Code is the class, as in HTTP: 400 means that the request must change, 503 that a retry may
	// succeed (as does 429, which JetStream also uses).
	Code int `json:"code"`
	// ErrCode identifies the error. Its meaning never changes.
	ErrCode int `json:"err_code"`
	// Description is a human-readable message: what was wrong, the value, what to do.
	Description string `json:"description"`
}

// Error returns the description and the error code.
func (e *Error) Error() string {
	return e.Description + " (err_code " + strconv.Itoa(e.ErrCode) + ")"
}

// Is reports whether target is an Error with the same ErrCode.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.ErrCode == e.ErrCode
}

// Withf returns a copy of e with a formatted description.
func (e *Error) Withf(format string, args ...any) *Error {
	return &Error{Code: e.Code, ErrCode: e.ErrCode, Description: fmt.Sprintf(format, args...)}
}

// Response encodes e as the reply to a JetStream publish or request:
// {"error":{"code":400,"err_code":20003,"description":"…"}}. If the storage for runs is full, the error
// also has "run_storage_full":true.
func (e *Error) Response() []byte {
	if e == nil {
		return []byte(`{"error":null}`)
	}
	type detailed struct {
		*Error
		RunStorageFull bool `json:"run_storage_full,omitempty"`
	}
	b, err := json.Marshal(struct {
		Error detailed `json:"error"`
	}{detailed{e, e.isRunStorageFull()}})
	if err != nil { // numbers and strings always marshal
		panic("status: " + err.Error())
	}
	return b
}

// isRunStorageFull recognizes the server's own runop.StorageFullError. Error cannot get a field for
// that, because it would break programs that write its literals.
func (e *Error) isRunStorageFull() bool {
	return e.Is(ErrUnavailable) && strings.HasPrefix(e.Description, "the storage for runs is full (runs.storage)")
}

// errCodeDuplicateInProcess is JetStream's error for a message id whose first publish is still
// being replicated (nats-server 2.15.2).
const errCodeDuplicateInProcess = 10158

// Retryable reports whether the same request may succeed after a short wait.
func (e *Error) Retryable() bool {
	return e.Code == 503 || e.Code == 429 || e.ErrCode == errCodeDuplicateInProcess
}

// Errors for a published status. A rejected status is neither stored nor delivered.
var (
	ErrBadSubject          = &Error{400, 20001, "subject is not status.<conversation>.<category>"}
	ErrUnknownConversation = &Error{400, 20002, "unknown conversation"}
	ErrUnknownCategory     = &Error{400, 20003, "unknown category"}
	ErrCategoryMismatch    = &Error{400, 20004, "category does not match the subject"}
	ErrTooLarge            = &Error{400, 20005, "status is too large"}
	ErrNotUTF8             = &Error{400, 20006, "payload is not valid UTF-8"}
	ErrNotJSON             = &Error{400, 20007, "payload is not valid JSON"}
	ErrNotObject           = &Error{400, 20008, "payload is not a JSON object"}
	ErrTooDeep             = &Error{400, 20009, "payload nests too deep"}
	ErrDuplicateField      = &Error{400, 20010, "duplicate field"}
	ErrNoText              = &Error{400, 20011, "text is missing"}
	ErrBadText             = &Error{400, 20012, "text is not a string"}
	ErrBadTimestamp        = &Error{400, 20013, "timestamp is not RFC 3339"}
	ErrBadMetadata         = &Error{400, 20014, "metadata is not an object"}
	ErrBadPriority         = &Error{400, 20015, "unknown priority"}
	ErrBadID               = &Error{400, 20016, "id is invalid"}
	ErrBadReply            = &Error{400, 20017, "reply subject is not an inbox"}
	ErrHeaderNotAllowed    = &Error{400, 20020, "header is not allowed"}
	ErrBadHeader           = &Error{400, 20021, "header is malformed"}
	ErrTooManyHeaders      = &Error{400, 20022, "headers are too many or too large"}
	ErrUnavailable         = &Error{503, 20030, "not available at the moment"}
	ErrOverloaded          = &Error{503, 20031, "too many statuses at the moment"}
)

// ErrWrongStream is JetStream's own error for a status whose Nats-Expected-Stream is not STATUS.
// Like JetStream's other errors, it is not in the table that Errors returns.
var ErrWrongStream = &Error{400, 10060, "expected stream does not match"}

// ErrorInfo is one row of the table of wire errors.
type ErrorInfo struct {
	Name  string // stable, lower case: "unknown_category"
	Error *Error // the sentinel
	Do    string // what the caller can do about it
}

// Errors returns the table of wire errors, ordered by ErrCode.
func Errors() []ErrorInfo {
	return []ErrorInfo{
		{"bad_subject", ErrBadSubject, "publish to `status.<conversation>.<category>`"},
		{"unknown_conversation", ErrUnknownConversation, "create it first: `statuswire conversation create`"},
		{"unknown_category", ErrUnknownCategory, "use a category that the description lists"},
		{"category_mismatch", ErrCategoryMismatch, "omit `category` from the body, or use the subject's"},
		{"too_large", ErrTooLarge, "stay within 65536 bytes; send a link to larger data"},
		{"not_utf8", ErrNotUTF8, "encode the payload as UTF-8"},
		{"not_json", ErrNotJSON, "send one JSON object; the description gives the position of the error"},
		{"not_object", ErrNotObject, "send one JSON object"},
		{"too_deep", ErrTooDeep, "nest at most 64 levels"},
		{"duplicate_field", ErrDuplicateField, "write each field once"},
		{"no_text", ErrNoText, "set `text`"},
		{"bad_text", ErrBadText, "make `text` a string"},
		{"bad_timestamp", ErrBadTimestamp, "write it as `2024-01-19T12:00:00Z`, or omit it"},
		{"bad_metadata", ErrBadMetadata, "make `metadata` an object, or omit it"},
		{"bad_priority", ErrBadPriority, "use low, normal, high or urgent, or omit it"},
		{"bad_id", ErrBadID, "use 1 to 128 printable ASCII characters"},
		{"bad_reply", ErrBadReply, "use JetStream's `publish`, or your own inbox as the reply subject; this error is only logged"},
		{"header_not_allowed", ErrHeaderNotAllowed, "rename it: `Status`, `Status-*` and `Nats-*` are reserved, except `Nats-Msg-Id` and `Nats-Expected-Stream`"},
		{"bad_header", ErrBadHeader, "send each name as one word, each value as one line, `Nats-Msg-Id` once"},
		{"too_many_headers", ErrTooManyHeaders, "stay within 32 headers and 4096 bytes"},
		{"unavailable", ErrUnavailable, "retry; publish with the same id"},
		{"overloaded", ErrOverloaded, "retry more slowly; publish with the same id"},
		{"bad_request", ErrBadRequest, "fix what the description names"},
		{"not_theirs", ErrNotTheirs, "create the conversation, or add the user: `statuswire conversation add`"},
		{"conversation_not_found", ErrConversationNotFound, "check the id: `statuswire conversation list`"},
		{"conversation_exists", ErrConversationExists, "use another id, or change the existing conversation"},
		{"conversation_owner", ErrConversationOwner, "the owner cannot be removed: delete the conversation instead"},
		{"conversation_broken", ErrConversationBroken, "its stored entry is unreadable: delete it and create it again"},
		{"conversation_changing", ErrConversationChanging, "another change was in progress: retry"},
		{"not_purged", ErrNotPurged, "its statuses are still stored: delete the conversation again"},
		{"internal", ErrInternal, "see the server's log"},
		{"conversation_invalid", ErrConversationInvalid, "fix what the description names"},
		{"key_not_found", ErrKeyNotFound, "check the name: `statuswire key list`"},
		{"key_exists", ErrKeyExists, "use another name, or revoke the existing key: `statuswire key revoke`"},
		{"key_invalid", ErrKeyInvalid, "fix what the description names"},
		{"key_built_in", ErrKeyBuiltIn, "replace its file while the server is stopped; the description says how"},
		{"too_many_keys", ErrTooManyKeys, "revoke unused keys"},
		{"ahead_of_stream", ErrAheadOfStream, "the server's data was reset: discard all positions and start over"},
		{"too_many_replays", ErrTooManyReplays, "wait until one of your history requests has finished"},
		{"too_many_requests", ErrTooManyRequests, "wait for the replies to earlier requests"},
		{"unauthorized", ErrUnauthorized, "get a valid token; the description says what is wrong"},
		{"expired", ErrExpired, "reconnect with a fresh token"},
		{"origin_not_allowed", ErrOriginNotAllowed, "add the page's origin to `allowed_origins`"},
		{"not_granted", ErrNotGranted, "request only what the login grants"},
		{"too_many_categories", ErrTooManyCategories, "name fewer in `categories`, or raise `limits.categories_per_conversation`"},
		{"limited", ErrLimited, "wait for `Retry-After`, or release something; the description names the limit"},
		{"kicked", ErrKicked, "reconnect, unless the operator's reason says otherwise"},
		{"cannot_list", ErrCannotList, "configure the directory as the description says"},
		{"run_not_found", ErrRunNotFound, "check the id; ended runs expire after `runs.max_age`"},
		{"run_ended", ErrRunEnded, "stop working on the run; to retry it, start a higher attempt"},
		{"run_not_cancelable", ErrRunNotCancelable, "wait for the run to end"},
		{"question_not_found", ErrQuestionNotFound, "check the id"},
		{"question_closed", ErrQuestionClosed, "get the run to see the answer"},
		{"question_exists", ErrQuestionExists, "use another id"},
		{"bad_answer", ErrBadAnswer, "send one of the options as `value`"},
		{"run_limit", ErrRunLimit, "end runs, or start another; the description names the limit"},
		{"run_reserved", ErrRunReserved, "rename `metadata.state` and `metadata.run_event`"},
		{"run_id_reused", ErrRunIDReused, "use a new id, or a new `Idempotency-Key`, for new content"},
		{"stale_attempt", ErrWrongAttempt, "stop the work if a later attempt has started; otherwise send the `attempt` that the start returned"},
		{"attempt_taken", ErrAttemptTaken, "stop, or start a higher attempt"},
		{"run_exclusive", ErrRunExclusive, "wait for the end of the run that the description names"},
		{"run_not_newest", ErrRunNotNewest, "read the newer run that the description names"},
		{"run_cancelled", ErrRunCancelRequested, "do not commit the work, and end the run as `cancelled`"},
		{"not_approver", ErrNotApprover, "leave the answer to one of the question's `approvers`"},
		{"bad_parent", ErrBadParent, "name a parent that is not a step, and keep it for all starts of the step"},
		{"run_held", ErrRunHeld, "postpone this delivery of the job by `retry_after` seconds"},
		{"run_deleted", ErrRunDeleted, "stop the work, and do not retry it; to use the id again, queue the run first"},
	}
}

// maxQuotedBytes limits how much input an error message quotes.
const maxQuotedBytes = 64

// Quote formats s for an error message: quoted, escaped and truncated to 64 bytes.
func Quote(s string) string {
	if len(s) <= maxQuotedBytes {
		return strconv.Quote(s)
	}
	cut := maxQuotedBytes
	for cut > maxQuotedBytes-utf8.UTFMax && !utf8.RuneStart(s[cut]) {
		cut--
	}
	return strconv.Quote(s[:cut]) + "…"
}
