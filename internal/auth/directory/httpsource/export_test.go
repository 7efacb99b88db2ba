package httpsource

import "time"

// Looks is when everything is looked at if that is wanted at each of these times, none of
// which is before the look of the one before it.
func Looks(wanted ...time.Time) (at []time.Time) {
	var l looks
	for _, now := range wanted {
		at = append(at, now.Add(l.next(now)))
	}
	return at
}
