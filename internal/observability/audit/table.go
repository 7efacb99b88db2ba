package audit

import (
	"maps"
	"slices"
	"time"

	"golang.org/x/time/rate"
)

// table holds the open records, quotas and budget of either unauthenticated clients or users.
// The caller provides locking and the current time.
type table struct {
	name              string // limit name in the table's overflow record
	window, maxWindow time.Duration
	maxOpen           int
	quota             Quota
	node              string

	open      map[aggregateKey]*openRecord
	quotas    map[source]*rate.Limiter // only for sources that have used part of their quota
	lastSweep time.Time                // when idle quotas were last removed
	budget    *rate.Limiter            // byte budget for the whole table
	overflow  openRecord               // counts events that exceed the budget or the table's capacity
}

func newTable(name string, budget Budget, o Options) *table {
	return &table{
		name: name, window: o.Window, maxWindow: o.MaxWindow, maxOpen: o.MaxOpen, quota: o.Quota, node: o.Node,
		open: map[aggregateKey]*openRecord{}, quotas: map[source]*rate.Limiter{},
		budget: rate.NewLimiter(rate.Limit(budget.PerSecond), budget.Burst),
	}
}

// add adds an event and returns when its record is due. detailed is false if the event was only
// counted in an overflow record, either its owner's or the table's.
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

// hasQuota reports whether the owner may open another record. An owner that is absent from
// quotas has its full quota.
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

// quotasPerRecord is the number of quotas tracked per open record allowed.
const quotasPerRecord = 4

// reserve charges r to the budget and returns the open record for key. It returns nil if the
// table is full or the budget is exhausted.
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

// recordOverheadBytes is the stream space that a record needs beyond its initial JSON: its file
// framing, subject and id (filestore.go in nats-server 2.15.2), and the fields that aggregation
// adds.
const recordOverheadBytes = 320

// cost returns an upper bound on the record's size in the stream.
func (t *table) cost(r Record) int {
	r.Node = t.node
	text, err := r.encode()
	if err != nil { // cannot happen
		return t.budget.Burst()
	}
	return len(text) + recordOverheadBytes
}

// addOverflow counts an event in the table's overflow record, which keeps only its kind.
func (t *table) addOverflow(now time.Time, e Event) (due time.Time) {
	o := &t.overflow
	if o.window == 0 {
		o.window = t.window
		o.due = now.Add(t.window)
	}
	o.addOverflow(Event{Time: e.Time, Kind: e.Kind, Count: e.Count}, t.name)
	return o.due
}

// take appends the due records to list, or all records if all is true. It also returns the
// earlier of next and the table's next due time.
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

// sortByTime sorts records oldest first.
func sortByTime(records []Record) {
	slices.SortFunc(records, func(a, b Record) int { return a.Time.Compare(b.Time) })
}
