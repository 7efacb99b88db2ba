package apiclient

import (
	"strconv"
	"time"

	"github.com/statuswire/statuswire/status"
)

// withAge sets status.HeaderAge in a NATS or HTTP header, which may be nil. Call it for each try, just
// before sending. Work without a beginning, or one in this millisecond, needs no header.
func withAge[H ~map[string][]string](header H, began time.Time) H {
	age := time.Since(began).Milliseconds()
	if began.IsZero() || age <= 0 {
		return header
	}
	if header == nil {
		header = H{}
	}
	header[status.HeaderAge] = []string{strconv.FormatInt(age, 10)}
	return header
}

// BeganAt returns when work began that another process has dated. The result is never in the future,
// and does not follow later changes of the wall clock. For the zero time, it is now.
func BeganAt(t time.Time) time.Time {
	now := time.Now()
	if t.IsZero() || t.After(now) {
		return now
	}
	return now.Add(t.Sub(now))
}
