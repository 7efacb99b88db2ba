package limit

import "time"

// Result is the outcome of checking an operation against a limit. The zero Result allows it.
type Result struct {
	// Name is the limit that was hit; "" for none.
	Name Name
	// Limit is the limit's value and Used the usage before the operation. Wanted is how many
	// more the operation needs; it exceeds 1 only for a wildcard, which needs every covered
	// category that is not yet subscribed.
	Limit, Used, Wanted int
	// RetryAfter is how long until the same operation would pass if nothing else changes. It is
	// 0 if waiting does not help and something must be released first.
	RetryAfter time.Duration
	// Dry is true if the limit is in dry-run mode, so the hit is counted but the operation
	// proceeds.
	Dry bool
	// Also names a second limit in dry-run mode that the operation hit; "" for none.
	Also Name
	// Copies is true if the user has too many duplicate subscriptions; see Meter.Sub.
	Copies bool
	// Free is true for a SUB that restored a subscription after a reconnect and so was not
	// counted.
	Free bool
	// Counted is true for a SUB that counted as a new change: it was not Free and did not join
	// a batch.
	Counted bool
}

// Hit reports whether a limit was hit, in dry-run or not.
func (r Result) Hit() bool { return r.Name != "" }

// Refused reports whether the operation must be rejected.
func (r Result) Refused() bool { return r.Name != "" && !r.Dry }

// RetryAfterSeconds returns RetryAfter rounded up to whole seconds, for messages and the
// Retry-After header.
func (r Result) RetryAfterSeconds() int {
	return int((r.RetryAfter + time.Second - 1) / time.Second)
}

// merge combines the results of two limits for the same operation. A rejection takes
// precedence.
func (r Result) merge(second Result) Result {
	switch {
	case !second.Hit():
		return r
	case !r.Hit():
		return second
	case second.Refused():
		second.Also = r.Name
		return second
	}
	r.Also = second.Name
	return r
}

// Usage is the current usage of a limit.
type Usage struct {
	Name   Name
	Limit  int // negative if unlimited
	Used   int
	DryRun bool
}

// Left returns how many more are allowed: 0 if the limit is reached or exceeded, and Unlimited
// if there is no limit.
func (u Usage) Left() int {
	if u.Limit < 0 {
		return Unlimited
	}
	return max(0, u.Limit-u.Used)
}

// Exceeded reports whether usage is above the limit. That can happen if the limit was lowered,
// a wildcard covers more categories, or the limit is in dry-run mode.
func (u Usage) Exceeded() bool { return u.Limit >= 0 && u.Used > u.Limit }
