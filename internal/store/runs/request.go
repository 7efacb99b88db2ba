package runs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	minTimeout     = 100 * time.Millisecond
	maxTimeout     = 7 * 24 * time.Hour
	maxWait        = time.Minute
	maxAnswerBytes = 4 << 10
)

// fieldTypes describes the fields that are neither plain strings nor any JSON value.
var fieldTypes = map[string]string{
	"timeout": `a duration such as "30s"`, "wait": `a duration such as "25s"`,
	"controllers": "an array of strings", "options": "an array of strings",
	"cancelable": "true or false", "parts": "true or false",
	"rev": "the rev of an earlier reply", "limit": "a number from 1 to 100",
}

func parseRequest(body []byte, role Role) (r status.RunRequest, statusErr *status.Error) {
	if len(body) > status.MaxMessageBytes {
		return r, status.ErrTooLarge.Withf("request has %d bytes, at most %d are allowed", len(body), status.MaxMessageBytes)
	}
	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	fields, err := strictjson.Read(body)
	if err == nil {
		err = json.Unmarshal(body, &r)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		name := strings.ToLower(wrong.Field)
		return r, status.ErrBadRequest.Withf("%s has the wrong type: use %s", name, cmp.Or(fieldTypes[name], "a string"))
	}
	if err != nil {
		return r, status.ErrBadRequest.Withf("request is invalid: %v", err)
	}
	op, ok := runop.Find(r.Op)
	switch {
	case !ok:
		return r, status.ErrBadRequest.Withf("op is %s: use one of %s", status.Quote(r.Op), strings.Join(runop.Names(), ", "))
	case !op.Allows(string(role)):
		return r, status.ErrNotGranted.Withf("only a %s may send %s", op.Role, r.Op)
	case r.Wait != "" && role != RoleService:
		return r, status.ErrBadRequest.Withf("only a service may use wait: subscribe instead")
	}
	for name := range fields {
		if name != "op" && !slices.Contains(op.Fields, name) {
			return r, status.ErrBadRequest.Withf("unknown field %s: %s takes %s", status.Quote(name), r.Op, strings.Join(op.Fields, ", "))
		}
	}
	for name, id := range map[string]string{"run": r.Run, "question": r.Question} {
		if slices.Contains(op.Fields, name) && !status.ValidRunID(id) {
			return r, status.ErrBadRequest.Withf("%s is %s: use 1 to 128 characters from A-Z a-z 0-9 _ -", name, status.Quote(id))
		}
	}
	for _, raw := range []*json.RawMessage{&r.Metadata, &r.Error, &r.Result, &r.Value} {
		var compact bytes.Buffer
		if json.Compact(&compact, *raw) != nil || compact.String() == "null" {
			*raw = nil
			continue
		}
		// An event holds the value two levels down.
		if *raw = compact.Bytes(); !status.WellFormed([]byte(`{"a":[` + compact.String() + `]}`)) {
			return r, status.ErrTooDeep.Withf("a value nests deeper than %d levels: flatten it", status.MaxDepth-2)
		}
	}
	return r, checkValues(r, len(fields["options"]))
}

func checkValues(r status.RunRequest, optionBytes int) *status.Error {
	metadataBytes := 16 << 10
	if r.Op == runop.Start {
		metadataBytes = 1 << 10
	}
	for _, l := range []struct {
		what            string
		value, maxValue int
	}{
		{"bytes of title", len(r.Title), 512}, {"controllers", len(r.Controllers), 100},
		{"bytes of metadata and options", len(r.Metadata) + optionBytes, metadataBytes},
		{"bytes of error", len(r.Error), 4 << 10}, {"bytes of result", len(r.Result), 32 << 10},
		{"bytes of text", len(r.Text), 4 << 10}, {"options", len(r.Options), 32},
		{"bytes of value", len(r.Value), maxAnswerBytes}, {"as its limit", r.Limit, 100},
	} {
		if l.value < 0 || l.value > l.maxValue {
			return status.ErrBadRequest.Withf("request has %d %s: 0 to %d are allowed", l.value, l.what, l.maxValue)
		}
	}
	for _, u := range r.Controllers {
		if _, err := status.ParseUserID(string(u)); err != nil {
			return status.ErrBadRequest.Withf("controllers: %v", err)
		}
	}
	timeout, err := time.ParseDuration(r.Timeout)
	_, waitOK := parseWait(r.Wait)
	switch {
	case r.Timeout != "" && (err != nil || timeout < minTimeout || timeout > maxTimeout):
		return status.ErrBadRequest.Withf(`timeout is %s: use a duration from "100ms" to "168h"`, status.Quote(r.Timeout))
	case !waitOK:
		return status.ErrBadRequest.Withf(`wait is %s: use a duration such as "25s"`, status.Quote(r.Wait))
	case r.Metadata != nil && r.Metadata[0] != '{':
		return status.ErrBadMetadata.Withf("metadata is not an object: make it one or leave it out")
	case r.Op == runop.End && (!r.State.Ended() || r.State == status.RunTimedOut):
		return status.ErrBadRequest.Withf("state is %s: use completed, failed or cancelled", status.Quote(string(r.State)))
	case r.Op == runop.Ask && r.Text == "":
		return status.ErrNoText.Withf(`text is missing: put the question into "text"`)
	}
	return nil
}

// parseWait reads a duration or a number of seconds.
func parseWait(s string) (time.Duration, bool) {
	if _, err := strconv.Atoi(s); err == nil {
		s += "s"
	}
	d, err := time.ParseDuration(s)
	return min(max(d, 0), maxWait), s == "" || err == nil && d >= 0
}

// durationOr reads a duration that was validated before.
func durationOr(s string, fallback time.Duration) time.Duration {
	if d, err := time.ParseDuration(s); err == nil {
		return d
	}
	return fallback
}
