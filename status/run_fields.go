package status

import (
	"bytes"
	"encoding/json"
)

// RunFields holds the fields of a status that are relevant if it names a started run. They
// share the payload's bytes.
type RunFields struct {
	// Run is empty unless the field "run" is a valid id, or an integer.
	Run string

	data, run, part, text, attempt, replace []byte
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
	forEachMember(data, f.note)
	return f.of(data)
}

// note records the next member of a status.
func (f *RunFields) note(name, value []byte) {
	switch string(name) {
	case "run":
		f.ambiguous = f.ambiguous || f.run != nil
		f.run = value
	case "append":
		f.part = value
	case "text":
		f.text = value
	case "attempt":
		f.attempt = value
	case "replace":
		f.replace = value
	case "category":
	default:
		f.ambiguous = f.ambiguous || isName(name, "run") || isName(name, "category")
	}
}

// of completes the fields, after note has seen all members of data.
func (f RunFields) of(data []byte) RunFields {
	f.data = data
	f.Run = runID(f.run)
	return f
}

// RunFields returns the run fields of the status that was last passed to Payload, without parsing it
// again. They are empty if it was invalid.
func (n *Normalizer) RunFields() RunFields {
	if n.run.run == nil && !n.run.ambiguous {
		return RunFields{}
	}
	return n.run.of(n.parsed)
}

// Raw returns the JSON of the field "run", "append", "text", "attempt" or "replace". It is nil if
// the field is missing or null.
func (f RunFields) Raw(name string) (value json.RawMessage) {
	switch name {
	case "run":
		value = f.run
	case "append":
		value = f.part
	case "text":
		value = f.text
	case "attempt":
		value = f.attempt
	case "replace":
		value = f.replace
	}
	if string(value) == "null" {
		return nil
	}
	return value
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
	var id string
	switch {
	case isInteger(value):
		id = string(value)
	case len(value) > 0 && value[0] == '"':
		id = unquote(value)
	}
	if !ValidRunID(id) {
		return ""
	}
	return id
}

// isInteger reports whether a valid JSON value is a number without a fraction or an exponent.
func isInteger(value []byte) bool {
	return len(value) > 0 && value[0] != '"' && len(bytes.Trim(value, "-0123456789")) == 0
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
	workflow := cat == "workflow"
	hasEventField := false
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
// "append". Half of a surrogate pair is decoded as U+FFFD.
func (f RunFields) Delta() (part, text string, statusErr *Error) {
	if f.Raw("append") == nil {
		return "", "", nil
	}
	if part = runID(f.part); part == "" {
		return "", "", ErrBadRequest.Withf("append is %s: name the part with 1 to %d bytes of text without control characters", Quote(string(f.part)), maxRunIDBytes)
	}
	if len(f.text) > 0 && f.text[0] == '"' {
		text = unquote(f.text)
	}
	return part, text, nil
}
