package limit

import (
	"cmp"
	"time"
)

// Wildcard is the category of a SubOp that covers a whole conversation:
// status.<c>.* or status.<c>.>.
const Wildcard = "*"

// SubOp is a SUB, or the UNSUB that ends it, as the Meter sees it.
type SubOp struct {
	// Conversation and Category are the two tokens of status.<c>.<cat>. An empty
	// Category is a subscription of another kind: an inbox, presence.
	Conversation, Category string
	// Covered are the categories that the conversation has now, with Wildcard
	// only. The Meter keeps the slice: do not change it afterwards.
	Covered []string
}

// Meter counts what one connection holds. Its memory grows with what is held
// only, so it is bounded by the limits. Not safe for concurrent use.
//
// Distinct (conversation, category) pairs are counted: the same pair through two
// subscriptions counts once, a wildcard counts all pairs that it covers, and a
// literal counts even when the conversation has no such category.
type Meter struct {
	rules MeterRules
	ops   bucket
	user  *ChangeMeter // where its copies count with those of the user; nil for nowhere

	subs          int // subscriptions of any kind
	peak          int // most subscriptions that RefundGrowth has seen
	uncategorized int // of them, those without a category
	pairs         map[pair]pairRefs
	wildcards     map[string]wildcard // by conversation
}

type pair struct{ conversation, category string }

// hold is why a pair is held: by so many literals, by a wildcard, or both.
type pairRefs struct {
	literals int
	wildcard bool
}

// wildcard is the wildcards in one conversation and what they cover.
type wildcard struct {
	subs    int
	covered []string
}

// NewMeter returns the Meter of a connection that holds nothing.
func NewMeter(rules MeterRules) *Meter {
	return &Meter{rules: rules, pairs: map[pair]pairRefs{}, wildcards: map[string]wildcard{}}
}

// SetRules has other limits hold from now on, as a new grant may say. What is
// held stays, above a lowered limit too; nothing is added until it is below.
func (m *Meter) SetRules(rules MeterRules) { m.rules = rules }

// Operation asks for one operation of any kind, whatever it does.
func (m *Meter) Operation(now time.Time) Result {
	return m.ops.take(Operations, now, m.rules.Operations)
}

// Sub asks for one more subscription and holds it unless the Verdict is Refused.
// Each that was not refused is ended by one Unsub with the same conversation and
// category. One more of what the connection has already is a copy: see copies.go.
func (m *Meter) Sub(op SubOp) Result {
	v := m.rules.Subscriptions.check(Subscriptions, m.subs, 1)
	if v.Refused() {
		return v
	}
	if op.Category == Wildcard {
		m.SetCategories(op.Conversation, op.Covered)
	}
	before, inConversation := len(m.pairs), m.countInConversation(op)
	duplicates := m.add(op)
	v = v.merge(m.rules.Categories.check(Categories, before, len(m.pairs)-before))
	if r := m.rules.CategoriesPerConversation; r.Value != 0 && !v.Refused() {
		v = v.merge(r.check(CategoriesPerConversation, inConversation, len(m.pairs)-before))
	}
	v = v.merge(m.rules.checkDuplicates(duplicates))
	if v.Refused() {
		m.Unsub(op)
	}
	return v
}

// heldIn counts the categories held in the conversation of op.
func (m *Meter) countInConversation(op SubOp) (n int) {
	if op.Category == "" {
		return 0
	}
	for p := range m.pairs {
		if p.conversation == op.Conversation {
			n++
		}
	}
	return n
}

// burstSubscriptions is how many SUBs fit into the default burst of Operations with room to spare.
const burstSubscriptions = 64

// RefundGrowth returns the operation of a SUB that took the connection to a new maximum above
// burstSubscriptions. NATS clients repeat all SUBs at once after a reconnect, and would
// otherwise be disconnected each time.
func (m *Meter) RefundGrowth() {
	if m.subs > max(m.peak, burstSubscriptions) && m.rules.Operations.Value > 0 {
		m.peak = m.subs
		m.ops.refund(m.rules.Operations)
	}
}

// take holds a subscription. It returns how many copies the user has if that is one, else 0.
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

// Unsub ends a subscription, for whatever reason it ends. It always passes; one
// that is not held changes nothing. Covered is not read.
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
		if w.subs--; w.subs > 0 {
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

// Resize tells the Meter that the conversation has other categories now: one was
// added or retired. A wildcard that is held goes on and counts what it covers
// from now on, so the Usage of Categories that is returned may be Exceeded; then
// nothing is added until it is below. Without a wildcard nothing changes. The
// Meter keeps the slice: do not change it afterwards.
func (m *Meter) SetCategories(conversation string, covered []string) Usage {
	if w, ok := m.wildcards[conversation]; ok {
		m.setCovered(conversation, w.covered, false)
		m.setCovered(conversation, covered, true)
		w.covered = covered
		m.wildcards[conversation] = w
	}
	return m.categories()
}

// cover has a wildcard hold the categories, or let go of them.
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

// MeterUsage is where the limits of a connection stand.
type MeterUsage struct {
	Subscriptions, Categories, Operations Usage
	// CategoriesPerConversation is that of the conversation with the most.
	CategoriesPerConversation Usage
}

// Usage returns where the limits stand.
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
