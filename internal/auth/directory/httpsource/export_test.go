package httpsource

import "time"

// RecheckTimes returns when rechecks requested at the given times would run. Each request must
// be no earlier than the previous recheck.
func RecheckTimes(requested ...time.Time) (at []time.Time) {
	var l recheckBackoff
	for _, now := range requested {
		at = append(at, now.Add(l.next(now)))
	}
	return at
}
