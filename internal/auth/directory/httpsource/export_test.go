package httpsource

import "time"

// Looks is when everything is looked at if that is wanted at each of these times, none of
// which is before the look of the one before it.
func RecheckTimes(requested ...time.Time) (at []time.Time) {
	var l recheckBackoff
	for _, now := range requested {
		at = append(at, now.Add(l.next(now)))
	}
	return at
}
