package limit

import (
	"cmp"
	"time"
)

// Wildcard is the category of a SubOp that covers a whole conversation:
// status.<c>.* or status.<c>.>.
const Wildcard = "*"

// SubOp describes a SUB, or the matching UNSUB, for the Meter.
type SubOp struct {
	// Conversation and Category are the two tokens of status.<c>.<cat>. Category is empty for
	// other subscriptions, such as inboxes and presence.
	Conversation, Category string
	// Covered lists the conversation's current categories and is used only with Wildcard. The
	// Meter retains the slice, so do not modify it afterwards.
	Covered []string
}

// Meter counts one connection's subscriptions. Its memory use is proportional to them, and so
// bounded by the limits. It is not safe for concurrent use.
//
// It counts distinct (conversation, category) pairs. A pair with two subscriptions counts once,
// a wildcard counts every pair that it covers, and a literal counts even if the conversation
// has no such category.
type Meter struct {
	rules MeterRules
	ops   bucket
	user  *ChangeMeter // counts duplicates per user; may be nil

	subs          int // subscriptions of any kind
	peak          int // highest subscription count seen by RefundGrowth
	uncategorized int // subscriptions without a category
	pairs         map[pair]pairRefs
	wildcards     map[string]wildcard // by conversation
}

type pair struct{ conversation, category string }

// pairRefs records the literal subscriptions and the wildcard that refer to a pair.
type pairRefs struct {
	literals int
	wildcard bool
}

// wildcard holds a conversation's wildcard subscription count and the categories covered.
type wildcard struct {
	subs    int
	covered []string
}

// NewMeter returns a Meter with no subscriptions.
func NewMeter(rules MeterRules) *Meter {
	return &Meter{rules: rules, pairs: map[pair]pairRefs{}, wildcards: map[string]wildcard{}}
}

// SetRules changes the limits, for example after a new grant. Existing subscriptions stay even
// if they exceed a lowered limit, but none can be added until usage is below it.
func (m *Meter) SetRules(rules MeterRules) { m.rules = rules }

// Operation counts one operation of any kind against the rate limit.
func (m *Meter) Operation(now time.Time) Result {
	return m.ops.take(Operations, now, m.rules.Operations)
}

// Sub adds a subscription unless the Result is Refused. Each successful Sub needs one Unsub
// with the same conversation and category. A subscription that the connection already has is a
// duplicate; see duplicates.go.
func (m *Meter) Sub(op SubOp) Result {
	v := m.rules.Subscriptions.check(Subscriptions, m.subs, 1)
	if v.Refused() {
		return v
	}
	if op.Category == Wildcard {
		m.SetCategories(op.Conversation, op.Covered)
	}
	use := categoryUse{total: len(m.pairs), inConversation: m.countInConversation(op)}
	duplicates := m.add(op)
	use.added = len(m.pairs) - use.total
	if !m.rules.CountWildcards {
		use = m.namedUse(op, use.added)
	}
	v = v.merge(m.rules.Categories.check(Categories, use.total, use.added))
	if r := m.rules.CategoriesPerConversation; r.Value != 0 && !v.Refused() {
		v = v.merge(r.check(CategoriesPerConversation, use.inConversation, use.added))
	}
	v = v.merge(m.rules.checkDuplicates(duplicates))
	if v.Refused() {
		m.Unsub(op)
	}
	return v
}

// countInConversation returns the number of subscribed categories in op's conversation.
func (m *Meter) countInConversation(op SubOp) int {
	if op.Category == "" {
		return 0
	}
	return m.CategoriesIn(op.Conversation)
}

// CategoriesIn returns the number of subscribed categories in a conversation.
func (m *Meter) CategoriesIn(conversation string) (n int) {
	for p := range m.pairs {
		if p.conversation == conversation {
			n++
		}
	}
	return n
}

// burstSubscriptions is a number of SUBs that fits comfortably into the default burst of
// Operations.
const burstSubscriptions = 64

// RefundGrowth refunds the operation of a SUB that took the connection to a new maximum above
// burstSubscriptions. NATS clients repeat all SUBs at once after a reconnect, and would
// otherwise be disconnected each time.
func (m *Meter) RefundGrowth() {
	if m.subs > max(m.peak, burstSubscriptions) && m.rules.Operations.Value > 0 {
		m.peak = m.subs
		m.ops.refund(m.rules.Operations)
	}
}

// add records a subscription. If it is a duplicate, add returns the user's total number of
// duplicates, and otherwise 0.
func (m *Meter) add(op SubOp) (duplicates int) {
	m.subs++
	switch op.Category {
	case "":
		m.uncategorized++
	case Wildcard:
		w := m.wildcards[op.Conversation]
		if w.subs == 0 {
			w.covered = op.Covered
			m.setCovered(op.Conversation, w.covered, true)
		}
		w.subs++
		m.wildcards[op.Conversation] = w
		return m.trackDuplicate(w.subs, 1)
	default:
		p := pair{op.Conversation, op.Category}
		h := m.pairs[p]
		h.literals++
		m.pairs[p] = h
		return m.trackDuplicate(h.literals, 1)
	}
	return 0
}

// Unsub removes a subscription, whatever ended it. It ignores unknown subscriptions and does
// not use op.Covered.
func (m *Meter) Unsub(op SubOp) {
	switch op.Category {
	case "":
		if m.uncategorized == 0 {
			return
		}
		m.uncategorized--
	case Wildcard:
		w, ok := m.wildcards[op.Conversation]
		if !ok {
			return
		}
		m.trackDuplicate(w.subs, -1)
		w.subs--
		if w.subs > 0 {
			m.wildcards[op.Conversation] = w
			break
		}
		delete(m.wildcards, op.Conversation)
		m.setCovered(op.Conversation, w.covered, false)
	default:
		p := pair{op.Conversation, op.Category}
		h := m.pairs[p]
		if h.literals == 0 {
			return
		}
		m.trackDuplicate(h.literals, -1)
		h.literals--
		m.setRefs(p, h)
	}
	m.subs--
}

// SetCategories updates a conversation's categories after one was added or retired. It has no
// effect without a wildcard subscription. A wildcard stays active and now counts the new
// categories, so the returned Usage may be Exceeded; no categories can then be added until
// usage is below the limit. The Meter retains the slice, so do not modify it afterwards.
func (m *Meter) SetCategories(conversation string, covered []string) Usage {
	if w, ok := m.wildcards[conversation]; ok {
		m.setCovered(conversation, w.covered, false)
		m.setCovered(conversation, covered, true)
		w.covered = covered
		m.wildcards[conversation] = w
	}
	return m.categories()
}

// setCovered sets whether a wildcard covers the categories.
func (m *Meter) setCovered(conversation string, categories []string, held bool) {
	for _, c := range categories {
		p := pair{conversation, c}
		h := m.pairs[p]
		h.wildcard = held
		m.setRefs(p, h)
	}
}

func (m *Meter) setRefs(p pair, h pairRefs) {
	if h == (pairRefs{}) {
		delete(m.pairs, p)
		return
	}
	m.pairs[p] = h
}

// MeterUsage is a connection's usage of its limits.
type MeterUsage struct {
	Subscriptions, Categories, Operations Usage
	// CategoriesPerConversation is the usage of the conversation with the most categories.
	CategoriesPerConversation Usage
}

// Usage returns the current usage.
func (m *Meter) Usage(now time.Time) MeterUsage {
	r := m.rules.Subscriptions
	return MeterUsage{
		Subscriptions:             Usage{Name: Subscriptions, Limit: r.Value, Used: m.subs, DryRun: r.DryRun},
		Categories:                m.categories(),
		CategoriesPerConversation: m.maxConversationUsage(),
		Operations:                m.ops.usage(Operations, now, m.rules.Operations),
	}
}

func (m *Meter) categories() Usage {
	r := m.rules.Categories
	return Usage{Name: Categories, Limit: r.Value, Used: len(m.pairs), DryRun: r.DryRun}
}

func (m *Meter) maxConversationUsage() Usage {
	r := m.rules.CategoriesPerConversation
	u := Usage{Name: CategoriesPerConversation, Limit: cmp.Or(r.Value, Unlimited), DryRun: r.DryRun}
	counts := map[string]int{}
	for p := range m.pairs {
		counts[p.conversation]++
		u.Used = max(u.Used, counts[p.conversation])
	}
	return u
}
