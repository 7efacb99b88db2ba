package status

import (
	"bytes"
	"slices"
)

// Limits for shortening a tracestate, from W3C Trace Context.
const (
	shortTracestateBytes = 512
	longTraceEntryBytes  = 128
	maxTraceEntries      = 32
)

func (f HeaderField) is(name string) bool {
	return len(f.Name) == len(name) && hasPrefixFold(f.Name, name)
}

func (f HeaderField) isTrace() bool {
	return f.is("traceparent") || f.is("tracestate") || f.is("baggage")
}

// fitTraceHeaders shortens or drops the W3C trace headers that make published invalid.
// Instrumentation adds them without the publisher's knowledge, so they must not cost the status.
// It fails if the other headers are invalid by themselves.
func fitTraceHeaders(published []HeaderField) ([]HeaderField, *Error) {
	kept := slices.DeleteFunc(slices.Clone(published), HeaderField.isTrace)
	if err := checkHeader(kept); err != nil {
		return nil, err
	}
	keep := func(f HeaderField) bool {
		fits := len(f.Value) > 0 && checkHeader(append(kept, f)) == nil
		if fits {
			kept = append(kept, f)
		}
		return fits
	}
	// A tracestate has no meaning without its traceparent.
	if i := slices.IndexFunc(published, func(f HeaderField) bool { return f.is("traceparent") }); i >= 0 && keep(published[i]) {
		if state := joinValues(published, "tracestate"); !keep(state) {
			keep(HeaderField{state.Name, shortenTracestate(state.Value)})
		}
	}
	keep(joinValues(published, "baggage"))
	return kept, nil
}

// joinValues returns all values of a header as one comma-separated list.
func joinValues(fields []HeaderField, name string) (joined HeaderField) {
	var values [][]byte
	for _, f := range fields {
		if f.is(name) {
			joined.Name = f.Name
			values = append(values, f.Value)
		}
	}
	joined.Value = bytes.Join(values, []byte(","))
	return joined
}

// shortenTracestate removes whole entries: the long ones, and then those at the end.
func shortenTracestate(state []byte) []byte {
	var entries [][]byte
	size := 0
	for entry := range bytes.SplitSeq(state, []byte(",")) {
		if entry = bytes.TrimSpace(entry); len(entry) == 0 || len(entry) > longTraceEntryBytes {
			continue
		}
		size += len(entry)
		if size+len(entries) > shortTracestateBytes || len(entries) == maxTraceEntries {
			break
		}
		entries = append(entries, entry)
	}
	return bytes.Join(entries, []byte(","))
}
