package natsproto

import (
	"github.com/statuswire/statuswire/status"
)

// These functions classify a stored status by the bytes of its headers, in the same way for
// the stream's reader and for the fan-out.

// IsDelta reports whether a status appends to a part of a run, or replaces it. It is also true for a
// delta whose run does not exist, which is stored without the header. Subscribers cannot tell the
// two apart.
func IsDelta(h Header, data []byte) bool {
	if kind := h.Value(status.HeaderRun); len(kind) > 0 {
		return string(kind) == status.RunHeaderDelta
	}
	f := status.RunFieldsOf(data)
	return f.Run != "" && f.Raw("append") != nil
}

// MustDeliver is like status.MustDeliver.
func MustDeliver(h Header) bool {
	kind := h.Value(status.HeaderRun)
	return kind != nil && string(kind) != status.RunHeaderStatus
}

// Passes reports whether a status passes a priority filter. An empty minimum passes all.
func Passes(h Header, minimum status.Priority) bool {
	return minimum == "" || MustDeliver(h) || status.Priority(h.Get(status.HeaderPriority)).AtLeast(minimum)
}
