package intake

import (
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
)

// maxDetouredReply keeps the reply subject of a detour within what the owner of the runs can relay.
const maxDetouredReply = 160

// probeHeader makes the stream reject a message when its turn comes. Unlike an acknowledgement,
// the reply does not wait for replication.
var probeHeader = natsproto.AppendField(nil, nats.ExpectedStreamHdr, "none")

// observers wait for the outcome of a status. Most statuses have none.
type observers struct {
	marker int64 // reports the stream's progress to the window, for about every 64th status
	span   *storeSpan
}

// observe counts a status against the window, and begins its span.
func (s *Service) observe(valid *ingest.Status) observers {
	return observers{
		span:   s.beginStoreSpan(valid),
		marker: s.window.Sent(flow.Cost(len(valid.Header) + len(valid.Data))),
	}
}

// end does nothing when it is called again.
func (o *observers) end(s *Service, outcome ingest.Outcome) {
	if o.marker != 0 {
		s.window.Confirm(o.marker)
	}
	if o.span != nil {
		o.span.end(outcome)
	}
	*o = observers{}
}

// detours hold the observers of statuses that the runs have taken. The runs reply directly to a publisher, so
// those replies are redirected through the ackRouter. The zero value is ready for use.
type detours struct {
	mu         sync.Mutex // guards the fields below
	lastNumber uint64
	open       map[uint64]detour
}

type detour struct {
	observers observers
	timeout   *time.Timer
}

// detour redirects the reply to a status that is about to be offered to the runs, and takes its observers. It
// returns 0 if it leaves the reply alone. A plain status must not get a reply subject, because its run would
// assume that the worker learns of a rejection. Its marker goes with a probe instead.
func (s *Service) detour(f *forwarder, o *offer) (number uint64) {
	valid := o.valid
	mayRedirect := len(valid.Reply) > 0 && len(valid.Reply) <= maxDetouredReply
	switch {
	case o.observers == observers{}:
	case mayRedirect:
		number = s.openDetour(o.observers)
		o.observers = observers{}
		valid.Reply = []byte(s.acks.detours.Detour(replysubject.Detour{Number: number, Publisher: string(valid.Reply)}))
	case o.observers.marker != 0:
		probe := replysubject.Detour{Number: s.openDetour(observers{marker: o.observers.marker})}
		o.observers.marker = 0
		_ = f.publish(valid.Conversation, valid.Category, s.acks.detours.Detour(probe), probeHeader, nil) // if this fails, the window times out
	}
	return number
}

func (s *Service) openDetour(o observers) uint64 {
	d := &s.detours
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open == nil {
		d.open = map[uint64]detour{}
	}
	d.lastNumber++
	number := d.lastNumber
	d.open[number] = detour{o, time.AfterFunc(ackTimeout, func() { s.endDetour(number, ingest.Outcome{Err: errUnacknowledged}) })}
	return number
}

// undoDetour returns the observers to a status that the runs have not taken.
func (s *Service) undoDetour(o *offer, number uint64) {
	if number != 0 {
		o.observers = s.detours.take(number)
	}
}

func (s *Service) endDetour(number uint64, outcome ingest.Outcome) {
	o := s.detours.take(number)
	o.end(s, outcome)
}

// take returns no observers if the detour has ended.
func (d *detours) take(number uint64) observers {
	d.mu.Lock()
	defer d.mu.Unlock()
	taken, ok := d.open[number]
	if ok {
		taken.timeout.Stop()
		delete(d.open, number)
	}
	return taken.observers
}

func (d *detours) pending() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.open)
}
