package audit

import (
	"maps"
	"slices"
	"time"

	"golang.org/x/time/rate"
)

// table holds the open records of strangers, or those of users, and what it may
// cost to write them. It has no lock and no clock of its own.
type table struct {
	name              string // of its limit, in the record of what it has left out
	window, maxWindow time.Duration
	maxOpen           int
	quota             Quota
	node              string

	open      map[aggregateKey]*openRecord
	quotas    map[source]*rate.Limiter // of those who have used some of theirs
	lastSweep time.Time                // when shares were last looked through
	budget    *rate.Limiter            // for all together
	overflow  openRecord               // what is told only by its number
}

func newTable(name string, budget Budget, o Options) *table {
	return &table{
		name: name, window: o.Window, maxWindow: o.MaxWindow, maxOpen: o.MaxOpen, quota: o.Quota, node: o.Node,
		open: map[aggregateKey]*openRecord{}, quotas: map[source]*rate.Limiter{},
		budget: rate.NewLimiter(rate.Limit(budget.PerSecond), budget.Burst),
	}
}

// add takes one event in. It returns when the record is due that it went into, and
// whether the event was told from others: else only its kind and number are, and
// whose it is, or nothing but the number.
func (t *table) add(now time.Time, e Event) (due time.Time, detailed bool) {
	key := keyOf(e)
	if o := t.open[key]; o.hasPending() {
		o.add(e)
		return o.due, true
	}
	owner := key.quotaOwner()
	hasQuota := t.hasQuota(now, owner)
	if hasQuota {
		if o := t.reserve(now, key, recordOf(e)); o != nil {
			t.useQuota(now, owner)
			o.add(e)
			return o.due, true
		}
	}
	key = key.overflowKey()
	o := t.open[key]
	if !o.hasPending() {
		o = nil
		if !hasQuota {
			o = t.reserve(now, key, Record{Kind: KindOverflow, User: e.User, Address: e.Address, Reason: reasonOverflow})
		}
	}
	if o == nil {
		return t.addOverflow(now, e), false
	}
	o.addOverflow(e, "")
	return o.due, false
}

// hasShare is true when the payer may have one record more. Who has used nothing of
// its share is not in the table.
func (t *table) hasQuota(now time.Time, owner source) bool {
	if limiter := t.quotas[owner]; limiter != nil {
		return limiter.TokensAt(now) >= 1
	}
	maxQuotas := quotasPerRecord * t.maxOpen
	if len(t.quotas) >= maxQuotas && now.Sub(t.lastSweep) >= time.Second {
		t.lastSweep = now
		maps.DeleteFunc(t.quotas, func(_ source, l *rate.Limiter) bool { return l.TokensAt(now) >= float64(l.Burst()) })
	}
	return len(t.quotas) < maxQuotas
}

func (t *table) useQuota(now time.Time, owner source) {
	limiter := t.quotas[owner]
	if limiter == nil {
		limiter = rate.NewLimiter(rate.Every(t.quota.Every), t.quota.Records)
		t.quotas[owner] = limiter
	}
	limiter.AllowN(now, 1)
}

// sharesPerRecord is how many shares are remembered for each record that may be open.
const quotasPerRecord = 4

// afford is an open record for the key that is paid for, or nil.
func (t *table) reserve(now time.Time, key aggregateKey, r Record) *openRecord {
	o := t.open[key]
	if o == nil && len(t.open) >= t.maxOpen {
		return nil
	}
	if t.budget.TokensAt(now) < recordOverheadBytes || !t.budget.AllowN(now, t.cost(r)) {
		return nil
	}
	if o == nil {
		o = &openRecord{window: t.window, due: now.Add(t.window)}
		t.open[key] = o
	}
	return o
}

// extraCost is what a record takes in the stream beside its text: its frame in the
// file, its subject and id (filestore.go of nats-server 2.15.2), and what folding
// adds to the text.
const recordOverheadBytes = 320

// cost is at least what the record will take in the stream.
func (t *table) cost(r Record) int {
	r.Node = t.node
	text, err := r.encode()
	if err != nil { // it never is
		return t.budget.Burst()
	}
	return len(text) + recordOverheadBytes
}

// leaveOut counts an event of which nothing else is told, not even whose it is.
func (t *table) addOverflow(now time.Time, e Event) (due time.Time) {
	o := &t.overflow
	if o.window == 0 {
		o.window, o.due = t.window, now.Add(t.window)
	}
	o.addOverflow(Event{Time: e.Time, Kind: e.Kind, Count: e.Count}, t.name)
	return o.due
}

// take adds the records that are due to list, all of them with all set; next is when
// the next one is due, or as it was.
func (t *table) take(now time.Time, all bool, list []Record, next time.Time) ([]Record, time.Time) {
	collect := func(o *openRecord) (expired bool) {
		if !all && now.Before(o.due) {
			next = earlier(next, o.due)
			return false
		}
		if !o.hasPending() {
			return true
		}
		list = append(list, o.reset(now, t.maxWindow))
		next = earlier(next, o.due)
		return all
	}
	maps.DeleteFunc(t.open, func(_ aggregateKey, o *openRecord) bool { return collect(o) })
	if t.overflow.window > 0 && collect(&t.overflow) {
		t.overflow = openRecord{}
	}
	return list, next
}

func earlier(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// byTime puts the oldest record first.
func sortByTime(records []Record) {
	slices.SortFunc(records, func(a, b Record) int { return a.Time.Compare(b.Time) })
}
