package cursor

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

// Request describes where a client wants to start. The zero value starts with new statuses.
type Request struct {
	After    ID   // the last event that the client has
	Resumed  bool // After is set
	Snapshot bool // start with each category's last status; ignored if Resumed
	// ReplaysSnapshot lets the fan-out deliver the snapshot, as text=live needs: a last status may be a delta.
	ReplaysSnapshot bool
}

// After returns the request that resumes after a position.
func After(p streampos.Position) Request {
	return Request{After: idAt(p.After, p.Epoch, p), Resumed: true}
}

// Start is the resolved starting point of a subscription. Call Subscribe, send OpeningID and
// Snapshot, and then send what the subscription delivers.
type Start struct {
	request        Request
	snapshot       snapshot
	beforeSnapshot *streampos.Position // nil without a snapshot
	position       *streampos.Position // deliveries start after it; nil for new statuses only
}

// Stored is one status of a snapshot.
type Stored struct {
	ID      ID
	Subject string
	Data    []byte
}

// Begin resolves a request, and fetches the snapshot if one is needed. Errors are created by
// clienterr.End.
func Begin(b *clientconn.Session, c status.ConversationID, r Request) (Start, error) {
	switch {
	case r.Resumed:
		from := r.After.Position(c)
		return Start{request: r, position: &from}, nil
	case r.Snapshot:
		snap, err := readSnapshot(b, c)
		before := snap.startPosition(c)
		if r.ReplaysSnapshot || len(snap.LeftOut) > 0 { // what was too large for one reply is replayed too
			return Start{position: &before}, err
		}
		return Start{snapshot: snap, beforeSnapshot: &before, position: &streampos.Position{Epoch: snap.Epoch, After: snap.UpTo}}, err
	}
	return Start{}, nil
}

// Subscribe subscribes upstream, and returns once nats-server has registered the subscription.
func (s Start) Subscribe(ctx context.Context, f *fanout.Fanout, subject string, to fanout.Receiver) (*fanout.Subscription, error) {
	switch {
	case s.request.Resumed || len(s.snapshot.Statuses) > 0: // the snapshot may have been deleted since
		return f.SubscribeAfter(ctx, subject, "", to, *s.position)
	case s.position != nil:
		return f.SubscribeAt(ctx, subject, "", to, *s.position)
	}
	return f.Subscribe(ctx, subject, "", "", to)
}

// OpeningID returns the id that resumes before the first status. up is the result of Subscribe.
// The id includes only subjects that the client wants.
func (s Start) OpeningID(up *fanout.Subscription, wants func(subject string) bool) ID {
	if s.request.Resumed {
		return s.request.After
	}
	p, _ := up.Began() // always known for a single conversation's statuses
	if s.beforeSnapshot != nil {
		p = *s.beforeSnapshot
	}
	seen := make(map[string]uint64, len(p.Seen))
	for subject, seq := range p.Seen {
		if seq > p.After && wants(subject) {
			seen[subject] = seq
		}
	}
	return idAt(p.After, p.Epoch, streampos.Position{After: p.After, Seen: seen})
}

// Snapshot returns the statuses of the snapshot that the client wants, oldest first.
func (s Start) Snapshot(wants func(subject string) bool, f fanout.Filter) (all []Stored) {
	for _, st := range s.snapshot.Statuses {
		if wants(st.Subject) && f.PassesStored(st.Status) {
			all = append(all, Stored{plainID(st.Sequence, s.snapshot.Epoch), st.Subject, st.Status})
		}
	}
	return all
}
