package status

import (
	"bytes"
	"slices"
)

// byteOrderMark is prepended to UTF-8 by some tools, such as PowerShell.
const byteOrderMark = "\ufeff"

// isUnset reports whether raw is a serializer's empty value for the optional field f: null, or
// for metadata [], which is PHP's empty map.
func isUnset(f field, raw []byte) bool {
	switch {
	case raw == nil || f == fieldText:
		return false
	case f == fieldMetadata && raw[0] == '[':
		return len(bytes.TrimSpace(raw[1:])) == len("]")
	}
	return raw[0] == 'n'
}

// parsePublished parses a publisher's payload and returns it without a byte order mark and
// unset fields, and with a numeric id as a string, so that subscribers need not handle them. It
// copies the payload only to change a field.
func parsePublished(payload []byte) ([]byte, envelope, *Error) {
	payload = bytes.TrimPrefix(payload, []byte(byteOrderMark))
	env, statusErr := parseEnvelope(payload)
	for f := fieldCategory; statusErr == nil && f < numFields; f++ {
		raw := env.value(payload, f)
		isNumericID := f == fieldID && isInteger(raw)
		if isUnset(f, raw) || isNumericID {
			payload = canonical(payload, env)
			env, statusErr = parseEnvelope(payload)
			break
		}
	}
	return payload, env, statusErr
}

// canonical copies a payload that parseEnvelope has accepted, with the changes of parsePublished.
func canonical(payload []byte, env envelope) []byte {
	out := append(make([]byte, 0, len(payload)), '{')
	s := scanner{data: payload, pos: env.body - 1}
	_ = s.object(1, func(key, value span) *Error { // cannot fail: it was parsed before
		raw := payload[value.start:value.end]
		var buf nameBuffer
		f, known := knownField(buf.decode(payload[key.start:key.end]))
		if known && isUnset(f, raw) {
			return nil
		}
		if len(out) > 1 {
			out = append(out, ',')
		}
		out = append(out, payload[key.start:value.start]...)
		if known && f == fieldID && isInteger(raw) {
			out = append(append(append(out, '"'), raw...), '"')
		} else {
			out = append(out, raw...)
		}
		return nil
	})
	return append(out, '}')
}

// asEmptyDelta returns the payload with "text":"" if it is a delta without text. Models send such
// chunks with "", with null and without the field. A replacement must spell its text out.
func asEmptyDelta(payload []byte, env envelope) ([]byte, bool) {
	f := env.run.of(payload)
	text := env.fields[fieldText]
	switch raw := string(env.value(payload, fieldText)); {
	case f.Run == "" || f.Raw("append") == nil:
		return nil, false
	case raw == `""`:
		return payload, true
	case string(f.replace) == "true":
		return nil, false
	case raw == "":
		return slices.Concat(payload[:env.body], []byte(`"text":"",`), payload[env.body:]), true
	case raw == "null":
		return slices.Concat(payload[:text.start], []byte(`""`), payload[text.end:]), true
	}
	return nil, false
}
