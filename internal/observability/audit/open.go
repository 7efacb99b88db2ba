package audit

import (
	"net/netip"
	"slices"
	"time"
)

// MaxAddresses is the maximum number of distinct addresses counted per record.
const MaxAddresses = 32

// openRecord aggregates events until it is due. After it is written its count is 0, and it
// stays open to aggregate later events.
type openRecord struct {
	record    Record
	addresses []netip.Addr // distinct addresses other than the record's own
	window    time.Duration
	due       time.Time
}

// hasPending reports whether the record has unwritten events. Adding another event to it uses
// no quota.
func (o *openRecord) hasPending() bool { return o != nil && o.record.Count > 0 }

func (o *openRecord) add(e Event) {
	r := &o.record
	if r.Count == 0 {
		*r = recordOf(e)
		o.addresses = o.addresses[:0]
		return
	}
	r.Count += e.Count
	if r.Until.IsZero() {
		r.Until = r.Time
	}
	// Events come from many goroutines, so they may arrive out of order.
	if e.Time.Before(r.Time) {
		r.Time = e.Time
	}
	if e.Time.After(r.Until) {
		r.Until = e.Time
	}
	if r.Session != e.Session {
		r.Session = 0
	}
	if r.Address != e.Address {
		o.addAddress(e.Address)
	}
}

// addOverflow counts an event by kind, keeping only its user and address.
func (o *openRecord) addOverflow(e Event, limit string) {
	of := o.record.Of
	if of == nil {
		of = map[Kind]int{}
	}
	of[e.Kind] += e.Count
	o.add(Event{
		Time: e.Time, Kind: KindOverflow, Count: e.Count, User: e.User, Address: e.Address,
		Limit: limit, Reason: reasonOverflow,
	})
	o.record.Of = of
}

const reasonOverflow = "too many distinct events: these are only counted"

// addAddress counts an address that differs from the first.
func (o *openRecord) addAddress(address string) {
	if o.record.Addresses == MaxAddresses {
		return
	}
	a, err := netip.ParseAddr(address)
	if err != nil || slices.Contains(o.addresses, a) {
		return
	}
	o.addresses = append(o.addresses, a)
	o.record.Addresses = 1 + len(o.addresses)
}

// reset empties the record, doubles its window, and returns its previous contents.
func (o *openRecord) reset(now time.Time, maxWindow time.Duration) Record {
	r := o.record
	o.record = Record{}
	o.window = min(2*o.window, maxWindow)
	o.due = now.Add(o.window)
	return r
}
