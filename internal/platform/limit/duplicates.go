package limit

// A copy is a subscription of statuses that the same connection has already, whatever its
// other subscriptions are: one more write of each status to one and the same socket. A page
// of many parts has some. Without a bound of their own 50 connections had 3,200, and one
// status to them kept everybody else's waiting.

// copiesOfUser is how many copies a user may have on all connections, in subscriptions of
// one connection: all that one may have, and all once more, as it may be back before the
// end of the old one was seen.
const duplicateLimitFactor = 2

// Meter makes the Meter of the connection, whose copies count with those of its user.
func (m *ChangeMeter) NewMeter(rules MeterRules) *Meter {
	meter := NewMeter(rules)
	meter.user = m
	return meter
}

// copied counts n copies if the connection has more than one subscription of the same, held.
// It returns how many the user has then, else 0.
func (m *Meter) trackDuplicate(held, n int) int {
	if held < 2 || m.user == nil {
		return 0
	}
	return m.user.addDuplicates(n)
}

func (m *ChangeMeter) addDuplicates(n int) (total int) {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	if !m.closed { // else they are gone
		m.duplicates += n
		m.user.duplicates += n
	}
	return m.user.duplicates
}

// checkCopies asks for the last one of so many copies of the user.
func (r MeterRules) checkDuplicates(duplicates int) Result {
	rule := Rule{Value: duplicateLimitFactor * r.Subscriptions.Value, DryRun: r.Subscriptions.DryRun}
	v := rule.check(Subscriptions, duplicates-1, min(duplicates, 1))
	v.Copies = v.Hit()
	return v
}
