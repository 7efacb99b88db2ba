package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	minTimeout        = 100 * time.Millisecond
	maxTimeout        = 7 * 24 * time.Hour
	maxWaitingTimeout = 30 * 24 * time.Hour // of a question or a queue
	maxWait           = time.Minute
	maxAnswerBytes    = 4 << 10
	// maxDecodedEntries is the length of a list that is refused without being decoded. checkSizes
	// has the lower limit of each field.
	maxDecodedEntries = 1000
)

// fieldTypes describes the fields that are not plain strings, booleans or any JSON value.
var fieldTypes = map[string]string{
	"timeout":       `a duration such as "30s"`,
	"wait":          `a duration such as "25s"`,
	"queue_timeout": `a duration such as "1h"`,
	"controllers":   "an array of strings",
	"options":       "an array of strings",
	"approvers":     "an array of strings",
	"retry_in":      `a duration such as "60s"`,
	"rev":           "the rev of an earlier reply",
	"sent_bytes":    "a whole number",
	"limit":         "a number from 1 to 100",
}

// idFields are the fields that accept an integer for a string.
var idFields = []string{"run", "question", "user", "controllers", "worker", "exclusive", "if_newest", "parent", "approvers"}

// rawFields take any JSON value, and are not decoded.
var rawFields = []string{"metadata", "error", "internal_error", "result", "typed_result", "value"}

// ParseRequest decodes and validates a request. actsForUsers allows a service to cancel and answer.
func ParseRequest(body []byte, role Role, actsForUsers bool) (req status.RunRequest, statusErr *status.Error) {
	limit := status.MaxMessageBytes
	if role == RoleService {
		limit = runop.MaxServiceRequestBytes
	}
	if len(body) > limit {
		return req, status.ErrTooLarge.Withf("request has %d bytes, at most %d are allowed", len(body), limit)
	}
	req, fields, statusErr := decodeRequest(bytes.TrimPrefix(body, []byte("\ufeff")))
	if statusErr != nil {
		return req, statusErr
	}
	op, ok := runop.Find(req.Op)
	if !ok {
		return req, status.ErrBadRequest.Withf("op is %s: use one of %s", status.Quote(req.Op), strings.Join(runop.Names(), ", "))
	}
	if statusErr := checkRole(role, actsForUsers, op, req); statusErr != nil {
		return req, statusErr
	}
	for name := range fields {
		if name != "op" && !slices.Contains(op.Fields, name) {
			return req, status.ErrBadRequest.Withf("unknown field %s: %s takes %s",
				status.Quote(name), req.Op, strings.Join(op.Fields, ", "))
		}
	}
	if statusErr := checkIDs(op, req); statusErr != nil {
		return req, statusErr
	}
	if statusErr := compactRawFields(&req); statusErr != nil {
		return req, statusErr
	}
	if req.InternalError != nil && req.Error == nil {
		req.Error = json.RawMessage(strconv.Quote(runop.HiddenError))
	}
	lowerState := strings.ToLower(string(req.State))
	req.State = status.RunState(strings.ReplaceAll(lowerState, "canceled", "cancelled"))
	shorten.Request(&req)
	if statusErr := checkSizes(req, len(fields["options"])); statusErr != nil {
		return req, statusErr
	}
	return req, checkValues(req)
}

// checkIDs returns an error if an id is invalid, or one that the operation needs is missing.
func checkIDs(op runop.Operation, r status.RunRequest) *status.Error {
	ids := map[string]string{"run": r.Run, "question": r.Question, "worker": r.Worker, "exclusive": r.Exclusive, "parent": r.Parent}
	for name, id := range ids {
		required := strings.Contains(op.Path, "{"+name+"}")
		if (required || id != "") && !status.ValidRunID(id) {
			return status.ErrBadRequest.Withf("%s is %s: use 1 to 256 bytes of text without control characters",
				name, status.Quote(id))
		}
	}
	return nil
}

// compactRawFields removes the white space from rawFields, and turns null into nil. It returns an error
// if a value nests too deeply.
func compactRawFields(r *status.RunRequest) *status.Error {
	for _, raw := range []*json.RawMessage{&r.Metadata, &r.Error, &r.InternalError, &r.Result, &r.TypedResult, &r.Value} {
		*raw = strictjson.Compact(*raw)
		if len(*raw) == 0 || string(*raw) == "null" {
			*raw = nil
			continue
		}
		if !runop.IsWithinDepth(*raw) {
			return status.ErrTooDeep.Withf("a value nests deeper than %d levels: flatten it", runop.MaxValueDepth)
		}
	}
	return nil
}

// decodeRequest decodes the fields, with integers as ids and [] as empty metadata.
func decodeRequest(body []byte) (req status.RunRequest, fields map[string]json.RawMessage, statusErr *status.Error) {
	fields, err := strictjson.ReadRequest(body)
	if err == nil {
		for name, raw := range fields {
			if n := strictjson.ShapeOf(raw).Entries; n > maxDecodedEntries && !slices.Contains(rawFields, name) {
				return req, nil, status.ErrBadRequest.Withf("%s has %d entries, which is too many", status.Quote(name), n)
			}
			if slices.Contains(idFields, name) {
				fields[name] = strictjson.QuoteIntegers(raw)
			} else if name == "metadata" && strictjson.IsEmptyList(raw) {
				fields[name] = json.RawMessage("null")
			}
		}
		body, err = strictjson.WithFields([]byte("{}"), fields)
	}
	if err == nil {
		err = json.Unmarshal(body, &req)
	}
	if raw := fields["asked_at"]; err != nil && raw != nil && new(time.Time).UnmarshalJSON(raw) != nil {
		return req, nil, status.ErrBadRequest.Withf("asked_at is %s: use the asked_at of the question", status.Quote(string(raw)))
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		name, _, _ := strings.Cut(strings.ToLower(wrong.Field), ".") // without the index of an element
		kind := "a string"
		if wrong.Type == reflect.TypeFor[bool]() {
			kind = "true or false"
		}
		return req, nil, status.ErrBadRequest.Withf("%s has the wrong type: use %s", name, cmp.Or(fieldTypes[name], kind))
	}
	if err != nil && !errors.As(err, &statusErr) {
		statusErr = status.ErrBadRequest.Withf("request is invalid: %v", err)
	}
	return req, fields, statusErr
}

// checkRole returns an error unless the sender may make the request.
func checkRole(role Role, actsForUsers bool, op runop.Operation, r status.RunRequest) *status.Error {
	forUser := op.Role == string(RoleUser)
	switch {
	case forUser && actsForUsers:
		if _, err := status.ParseUserID(string(r.User)); err != nil {
			return status.ErrBadRequest.Withf("user must name the user for whom the key acts: %v", err)
		}
	case forUser && role == RoleService:
		return status.ErrNotGranted.Withf(
			"only a user may send %s, or a key created with --act-for-users, which over NATS uses the subject act.<conversation>.<key>",
			r.Op)
	case !op.Allows(string(role)):
		return status.ErrNotGranted.Withf("only a %s may send %s", op.Role, r.Op)
	case forUser && r.User != "":
		return status.ErrBadRequest.Withf("only a key may name a user: leave the field user out")
	case r.Wait != "" && role != RoleService:
		return status.ErrBadRequest.Withf("only a service may use wait: subscribe instead")
	}
	return nil
}

// checkSizes returns an error if a field is too large. optionBytes is the size of the options as JSON.
func checkSizes(r status.RunRequest, optionBytes int) *status.Error {
	metadataBytes := 16 << 10
	if r.Op == runop.Start {
		metadataBytes = runop.MaxStartMetadataBytes
	}
	for _, l := range []struct {
		what            string
		value, maxValue int
	}{
		{"controllers", len(r.Controllers), 100},
		{"approvers", len(r.Approvers), 100},
		{"bytes of metadata and options", len(r.Metadata) + optionBytes, metadataBytes},
		{"bytes of result", len(r.Result), runop.MaxResultBytes},
		{"bytes of typed_result", len(r.TypedResult), runop.MaxTypedResultBytes},
		{"options", len(r.Options), 32},
		{"bytes of value", len(r.Value), maxAnswerBytes},
		{"as its limit", r.Limit, 100},
	} {
		if l.value < 0 || l.value > l.maxValue {
			return status.ErrBadRequest.Withf("request has %d %s: 0 to %d are allowed", l.value, l.what, l.maxValue)
		}
	}
	return nil
}

// checkValues returns an error for a malformed value, or for fields that do not go together.
func checkValues(req status.RunRequest) *status.Error {
	for name, users := range map[string][]status.UserID{"controllers": req.Controllers, "approvers": req.Approvers} {
		for _, u := range users {
			if _, err := status.ParseUserID(string(u)); err != nil {
				return status.ErrBadRequest.Withf("%s: %v", name, err)
			}
		}
	}
	longest := maxTimeout
	if req.Op == runop.Ask {
		longest = maxWaitingTimeout
	}
	if statusErr := checkTimeout("timeout", req.Timeout, longest); statusErr != nil {
		return statusErr
	}
	if statusErr := checkTimeout("queue_timeout", req.QueueTimeout, maxWaitingTimeout); statusErr != nil {
		return statusErr
	}
	_, waitOK := ParseWait(req.Wait)
	switch {
	case !waitOK:
		return status.ErrBadRequest.Withf(`wait is %s: use a duration such as "25s"`, status.Quote(req.Wait))
	case req.RetryIn != "" && durationOr(req.RetryIn, -1) < 0:
		return status.ErrBadRequest.Withf(`retry_in is %s: use a duration such as "60s"`, status.Quote(req.RetryIn))
	case req.SentBytes != nil && *req.SentBytes < 0:
		return status.ErrBadRequest.Withf("sent_bytes is %d: use the length of the text that this attempt has sent", *req.SentBytes)
	case req.Job && (req.Queued || req.Attempt == 0 || req.Worker == ""):
		return status.ErrBadRequest.Withf(
			`a start with job is a worker's: send "attempt":"next" and a random token as worker, and leave queued out`)
	case req.Metadata != nil && req.Metadata[0] != '{':
		return status.ErrBadMetadata.Withf("metadata is not an object: make it one or leave it out")
	case req.Op == runop.End && (!req.State.Ended() || req.State == status.RunTimedOut):
		return status.ErrBadRequest.Withf("state is %s: use completed, failed or cancelled", status.Quote(string(req.State)))
	case req.TypedResult != nil && req.State != status.RunCompleted:
		return status.ErrBadRequest.Withf("only a completed run has a typed_result: leave it out")
	case req.Attempt == status.NextAttempt && req.Op != runop.Start:
		return status.ErrBadRequest.Withf(`attempt is "next": use the number that the start returned`)
	case req.Queued && (req.Attempt != 0 || req.Resume || req.Worker != ""):
		return status.ErrBadRequest.Withf(
			"a start with queued has no worker: leave attempt, resume and worker to the start that takes the run")
	case req.Op == runop.Start && req.Parent == req.Run:
		return status.ErrBadParent.Withf("run %q cannot be its own parent: give the step another id", req.Run)
	case req.Op == runop.Update && (req.Cancelable == nil || *req.Cancelable):
		return status.ErrBadRequest.Withf(`an update must have "cancelable":false, which lasts for the attempt`)
	case req.Attempt == 0 && (req.Resume || req.Worker != ""):
		return status.ErrBadRequest.Withf(`resume and worker need an attempt: add its number, or "attempt":"next"`)
	case req.IfNewest != nil && (req.Exclusive == "" || !isEmptyOrRunID(*req.IfNewest)):
		return status.ErrBadRequest.Withf(`if_newest must be the id of a run or "", and needs a label in exclusive`)
	case req.Op == runop.Ask && req.Text == "":
		return status.ErrNoText.Withf(`text is missing: put the question into "text"`)
	}
	return nil
}

func isEmptyOrRunID(s string) bool { return s == "" || status.ValidRunID(s) }

func checkTimeout(name, value string, longest time.Duration) *status.Error {
	if d, err := options.ParseDuration(value); value != "" && (err != nil || d < minTimeout || d > longest) {
		return status.ErrBadRequest.Withf(`%s is %s: use a duration from "100ms" to "%dd"`,
			name, status.Quote(value), longest/(24*time.Hour))
	}
	return nil
}

// ParseWait reads a duration or a number of seconds.
func ParseWait(s string) (time.Duration, bool) {
	if _, err := strconv.Atoi(s); err == nil {
		s += "s"
	}
	d, err := options.ParseDuration(s)
	isValid := err == nil && d >= 0
	return min(max(d, 0), maxWait), s == "" || isValid
}

// durationOr reads a duration that was validated before.
func durationOr(s string, fallback time.Duration) time.Duration {
	if d, err := options.ParseDuration(s); err == nil {
		return d
	}
	return fallback
}
