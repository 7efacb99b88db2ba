package status

import "bytes"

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
// unset fields, so that subscribers need not handle them. It copies the payload only to remove
// a field.
func parsePublished(payload []byte) ([]byte, envelope, *Error) {
	payload = bytes.TrimPrefix(payload, []byte(byteOrderMark))
	env, statusErr := parseEnvelope(payload)
	for f := fieldCategory; statusErr == nil && f < numFields; f++ {
		if isUnset(f, env.value(payload, f)) {
			payload = withoutUnset(payload, env)
			env, statusErr = parseEnvelope(payload)
			break
		}
	}
	return payload, env, statusErr
}

// withoutUnset copies a payload that parseEnvelope has accepted, leaving out its unset fields.
func withoutUnset(payload []byte, env envelope) []byte {
	out := append(make([]byte, 0, len(payload)), '{')
	s := scanner{data: payload, pos: env.body - 1}
	_ = s.object(1, func(key, value span) *Error { // cannot fail: it was parsed before
		if f, known := knownField(payload[key.start:key.end]); known && isUnset(f, payload[value.start:value.end]) {
			return nil
		}
		if len(out) > 1 {
			out = append(out, ',')
		}
		out = append(out, payload[key.start:value.end]...)
		return nil
	})
	return append(out, '}')
}
