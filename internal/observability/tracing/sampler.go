package tracing

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"

	"go.opentelemetry.io/otel/trace"
)

// sampler makes the same decisions as the SDK's samplers. Those need a context and a span for
// every status, which would cost more than tracing the sampled statuses.
type sampler struct {
	parentBased bool
	threshold   uint64 // 63-bit values below this are sampled
}

func newSampler(parentBased bool, ratio float64) sampler {
	return sampler{parentBased, uint64(ratio * (1 << 63))}
}

func (s sampler) samples(parent traceparent) bool {
	switch {
	case !parent.valid():
		return rand.Uint64()>>1 < s.threshold
	case s.parentBased:
		return parent.flags.IsSampled()
	}
	return binary.BigEndian.Uint64(parent.trace[8:])>>1 < s.threshold
}

// traceparent is the W3C header of that name.
type traceparent struct {
	trace trace.TraceID
	span  trace.SpanID
	flags trace.TraceFlags
}

func (p traceparent) valid() bool { return p.trace.IsValid() && p.span.IsValid() }

// parseTraceparent returns the zero value for a malformed header. Unlike the SDK's propagator,
// it allocates nothing.
func parseTraceparent(s string) traceparent {
	const length = len("00-") + 32 + len("-") + 16 + len("-00")
	s = strings.TrimSpace(s)
	if len(s) < length || s[2] != '-' || s[35] != '-' || s[52] != '-' {
		return traceparent{}
	}
	var p traceparent
	var version, flags [1]byte
	ok := decodeHex(version[:], s) && decodeHex(p.trace[:], s[3:]) && decodeHex(p.span[:], s[36:]) && decodeHex(flags[:], s[53:])
	if !ok || !p.valid() || version[0] == 0xff {
		return traceparent{}
	}
	// Later versions may append fields.
	if len(s) > length && (version[0] == 0 || s[length] != '-') {
		return traceparent{}
	}
	p.flags = trace.TraceFlags(flags[0])
	return p
}

// decodeHex fills dst from the lower-case digits at the start of s.
func decodeHex(dst []byte, s string) bool {
	for i := range 2 * len(dst) {
		switch c := s[i]; {
		case c >= '0' && c <= '9':
			dst[i/2] = dst[i/2]<<4 | (c - '0')
		case c >= 'a' && c <= 'f':
			dst[i/2] = dst[i/2]<<4 | (c - 'a' + 10)
		default:
			return false
		}
	}
	return true
}
