package ingest

import (
	"strconv"
	"time"

	"github.com/statuswire/statuswire/status"
)

// Began returns when the work began, from the value of status.HeaderAge in a message that arrived at a time.
// Without a value, it returns the zero time.
func Began(age string, arrivedAt time.Time) (time.Time, *status.Error) {
	if age == "" {
		return time.Time{}, nil
	}
	const bits = 42 // more than a century, and less than a time.Duration holds
	millis, err := strconv.ParseUint(age, 10, bits)
	if err != nil {
		return time.Time{}, status.ErrBadHeader.Withf("header %s is %s: send a whole number of milliseconds", status.HeaderAge, status.Quote(age))
	}
	return arrivedAt.Add(-time.Duration(millis) * time.Millisecond), nil
}

// Age returns the value of status.HeaderAge for a message that is passed on now.
func Age(began time.Time) string {
	return strconv.FormatInt(max(time.Since(began).Milliseconds(), 0), 10)
}

// BeganBefore reports whether work began before a deletion. Work without an age never did.
func BeganBefore(began, deletion time.Time) bool { return !began.IsZero() && began.Before(deletion) }
