package limit

// A duplicate is a status subscription that the same connection already has. Each one costs an
// additional write of every status to the same socket. A page with many components may have a
// few, but without a separate limit 50 connections could have 3,200, and one status to them
// would delay all other clients.

// duplicateLimitFactor is a user's limit on duplicates across all connections, as a multiple of
// one connection's subscription limit. It is 2 because a client may reconnect before its old
// connection is seen to close.
const duplicateLimitFactor = 2

// NewMeter returns a Meter for the connection whose duplicates count toward the user's total.
func (m *ChangeMeter) NewMeter(rules MeterRules) *Meter {
	meter := NewMeter(rules)
	meter.user = m
	return meter
}

// trackDuplicate adds n to the duplicate count if the connection holds at least two identical
// subscriptions. It returns the user's new total, or 0 otherwise.
func (m *Meter) trackDuplicate(held, n int) int {
	if held < 2 || m.user == nil {
		return 0
	}
	return m.user.addDuplicates(n)
}

func (m *ChangeMeter) addDuplicates(n int) (total int) {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	if !m.closed { // Close has already subtracted them
		m.duplicates += n
		m.user.duplicates += n
	}
	return m.user.duplicates
}

// checkDuplicates checks the limit for a user whose total, including the newest duplicate, is
// given.
func (r MeterRules) checkDuplicates(duplicates int) Result {
	rule := Rule{Value: duplicateLimitFactor * r.Subscriptions.Value, DryRun: r.Subscriptions.DryRun}
	v := rule.check(Subscriptions, duplicates-1, min(duplicates, 1))
	v.Copies = v.Hit()
	return v
}
