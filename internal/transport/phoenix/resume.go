package phoenix

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

// rejoinWindow is how long an open socket keeps a channel that the client does not try to
// rejoin. Clients try at least every 10 s.
const rejoinWindow = time.Minute

// resumption keeps the categories and positions of a socket's channels for their rejoins, on
// this socket after phx_error or on the client's next one (ADR 0038).
type resumption struct {
	socket *Socket

	claiming   sync.Mutex // guards the next two fields; held while claiming
	claimUntil time.Time  // zero after a successful claim
	forgotten  bool       // see checkpoint.Claimed.IsForgotten

	mu       sync.Mutex         // guards the fields below
	saved    *checkpoint.Socket // nil without a checkpoint store; set before the first request
	channels map[status.ConversationID]*resumable
	firstRef uint64 // 0 until the client has sent a numeric ref
	lastRef  uint64
	frozen   bool // the socket is closing
	acks     ackState
	window   sendqueue.ReplayWindow
}

// resumable is the state of one channel.
type resumable struct {
	checkpoint.Channel
	feed    *statusFeed         // nil without categories, and before the rejoin on a new socket
	pending *streampos.Position // confirmed by the next pong
	expires time.Time           // zero while joined

	earlier     *streampos.Position // before the most recent confirmations; see dispatchTime
	isConfirmed bool                // the client has read the reply that started feed
	isUndecided bool                // see undecided.go
	hadLeft     bool                // see returning.go
}

// current returns the state to save.
func (ch *resumable) current() checkpoint.Channel {
	saved := ch.Channel
	if ch.feed != nil {
		saved.AtStart = ch.feed.owesMark(ch.Position)
	}
	return saved
}

// begin starts saving channels. client identifies the kind of client.
func (r *resumption) begin(client string) {
	s := r.socket
	r.mu.Lock()
	defer r.mu.Unlock()
	r.channels = map[status.ConversationID]*resumable{}
	if store := s.endpoint.deps.Checkpoints; store != nil {
		r.saved = store.OpenSocket(s.Grant().User, client, r.probe)
		r.claimUntil = time.Now().Add(rejoinWindow)
		r.scheduleAckLocked()
	}
}

// observe records the ref of a client's message.
func (r *resumption) observe(messageRef ref) {
	n, err := strconv.ParseUint(strings.Trim(string(messageRef), `"`), 10, 63)
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastRef = max(r.lastRef, n)
	if r.firstRef == 0 {
		r.firstRef = n
	}
}

// previous returns the channel that a join of c continues, if any. It may block.
func (r *resumption) previous(ctx context.Context, c status.ConversationID) (_ resumable, ok bool) {
	r.claim(ctx, c)
	r.mu.Lock()
	defer r.mu.Unlock()
	ch := r.channels[c]
	if ch == nil || time.Now().After(ch.expires) {
		return resumable{}, false
	}
	if ch.feed != nil { // the client has read phx_error, and so everything before it
		ch.Position = ch.feed.position()
		ch.Channel = ch.current()
		ch.feed = nil
		ch.pending = nil
	}
	ch.expires = time.Now().Add(rejoinWindow)
	return *ch, true
}

// claim takes over the channels of the client's previous socket, once.
func (r *resumption) claim(ctx context.Context, c status.ConversationID) {
	r.claiming.Lock()
	defer r.claiming.Unlock()
	if time.Now().After(r.claimUntil) {
		return
	}
	r.mu.Lock()
	firstRef := r.firstRef
	r.mu.Unlock()
	claimed := r.saved.Claim(ctx, c, firstRef)
	r.forgotten = claimed.IsForgotten
	if claimed.Channels == nil {
		return
	}
	r.claimUntil = time.Time{}
	r.mu.Lock()
	defer r.mu.Unlock()
	var subjects []string
	for c, ch := range claimed.Channels {
		if r.channels[c] != nil {
			continue
		}
		r.channels[c] = &resumable{Channel: ch, expires: time.Now().Add(rejoinWindow), isUndecided: claimed.MayBeFresh, hadLeft: claimed.HadLeft}
		subjects = append(subjects, status.PresenceSubject(c))
		for _, name := range ch.Categories {
			subjects = append(subjects, status.Subject(c, name))
		}
	}
	r.socket.AddRestorable(subjects)
	r.saveLocked(true)
}

// isForgotten reports whether a join may be the rejoin of a page whose previous socket is not known.
func (r *resumption) isForgotten() bool {
	r.claiming.Lock()
	defer r.claiming.Unlock()
	return r.forgotten && time.Now().Before(r.claimUntil)
}

// update records a joined channel's categories. Call it with channel.mu held, before the feed
// delivers a new category.
func (r *resumption) update(joined *channel) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := joined.conversation
	feed := joined.feed
	ch := r.channels[c]
	if joined.undecided != nil {
		return // the earlier channel stays saved
	}
	if ch == nil || ch.feed != feed {
		ch = &resumable{feed: feed}
		r.channels[c] = ch
		if feed != nil {
			ch.Position = feed.position()
		}
	} else {
		for _, added := range joined.categories {
			if !slices.Contains(ch.Categories, added.name) {
				ch.startAt(added.sub.Subject(), feed.position())
			}
		}
	}
	if r.frozen && feed != nil {
		feed.freeze()
	}
	ch.Categories = names(joined.categories)
	ch.Params = joined.params.categories
	ch.First = joined.firstNamed
	ch.expires = time.Time{}
	r.saveLocked(true)
}

// startAt keeps a rejoin from replaying a category's statuses from before its subscription.
func (ch *resumable) startAt(subject string, now streampos.Position) {
	advance(&ch.Position, subject, now.Epoch, now.At(subject))
	for _, p := range []*streampos.Position{ch.pending, ch.earlier} {
		if p != nil {
			advance(p, subject, now.Epoch, now.At(subject))
		}
	}
}

// advance raises the position of one subject. It copies Seen, which positions share.
func advance(p *streampos.Position, subject, epoch string, seq uint64) {
	if epoch != p.Epoch || seq <= p.At(subject) {
		return
	}
	seen := make(map[string]uint64, len(p.Seen)+1)
	maps.Copy(seen, p.Seen)
	seen[subject] = seq
	p.Seen = seen
}

// awaitRejoin keeps a channel that has ended with phx_error.
func (r *resumption) awaitRejoin(c status.ConversationID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ch := r.channels[c]; ch != nil {
		ch.expires = time.Now().Add(rejoinWindow)
	}
}

// keepIfUnread keeps a channel for the next rejoin if the reply to its join is still on its way.
func (r *resumption) keepIfUnread(c status.ConversationID) (kept bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ch := r.channels[c]
	isLagging := r.acks.awaiting && r.acks.answersPings()
	if ch == nil || ch.isConfirmed || !isLagging {
		return false
	}
	r.channels[c] = &resumable{Channel: ch.current(), expires: time.Now().Add(rejoinWindow)}
	return true
}

// forget makes the next join of c start without categories.
func (r *resumption) forget(c status.ConversationID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.channels[c] != nil {
		delete(r.channels, c)
		r.saveLocked(true)
	}
}

// freeze stops all deliveries, so that the feeds' positions cover exactly the statuses before
// the close frame.
func (r *resumption) freeze() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.frozen = true
	for _, ch := range r.channels {
		if ch.feed != nil {
			ch.feed.freeze()
		}
	}
}

// end leaves the channels to the client's next socket.
func (r *resumption) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.saved == nil {
		return
	}
	r.stopAcksLocked()
	if r.acks.clientLeft {
		r.saved.Leave(r.lastRef, r.snapshotLocked())
	} else {
		r.saved.Close(r.lastRef, r.snapshotLocked())
	}
	r.saved = nil
}

func (r *resumption) saveLocked(urgent bool) {
	channels := r.snapshotLocked()
	if r.saved != nil && r.lastRef > 0 {
		r.saved.Save(r.lastRef, channels, urgent)
	}
}

// snapshotLocked drops the expired channels and returns the others.
func (r *resumption) snapshotLocked() checkpoint.Channels {
	all := make(checkpoint.Channels, len(r.channels))
	for c, ch := range r.channels {
		if ch.expires.IsZero() || time.Now().Before(ch.expires) {
			all[c] = ch.current()
		} else {
			delete(r.channels, c)
		}
	}
	return all
}
