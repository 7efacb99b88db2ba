package presence

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/status"
)

// Message and Entry expose the node protocol types to tests.
type (
	Message = message
	Entry   = entry
)

const (
	VerbDiff     = verbDiff
	VerbSnapshot = verbSnapshot
	VerbBye      = verbBye
	NumBuckets   = numBuckets
)

// As returns a copy of the message with the given verb.
func (m message) As(verb string) Message { m.verb = verb; return m }

// Verb returns the message's verb.
func (m message) Verb() string { return m.verb }

// Bucket returns the entry's snapshot bucket.
func (e entry) Bucket() int { return e.key().bucket() }

// Encode encodes a node protocol message.
func Encode(m Message) []byte                                      { return encode(m) }
func Decode(subject string, data []byte) (Message, error)          { return decode(subject, nil, data) }
func PickAnnouncer(nodes []string, c status.ConversationID) string { return pickAnnouncer(nodes, c) }
func DiffMembers(before, after map[status.UserID]Member) ([]Member, []Departure) {
	return diffMembers(before, after)
}

// Replica exposes replica to tests.
type Replica struct{ r replica }

// Apply merges a message and returns the number of change callbacks per key.
func (r *Replica) Apply(m Message, limit int) (changes map[string]int, dropped int) {
	changes = map[string]int{}
	dropped = r.r.apply(m, limit, func(c change) { changes[string(c.conversation)+"/"+string(c.user)]++ })
	return changes, dropped
}

// Visible returns the non-zero connection counts by "conversation/user".
func (r *Replica) Visible() map[string]int {
	out := map[string]int{}
	for _, bucket := range r.r.entries {
		for k, n := range bucket {
			if n.connections > 0 {
				out[string(k.conversation)+"/"+string(k.user)] = n.connections
			}
		}
	}
	return out
}

// State returns the replica's complete state as comparable text.
func (r *Replica) State() string {
	all := map[string]string{}
	for _, bucket := range r.r.entries {
		for k, n := range bucket {
			all[string(k.conversation)+"/"+string(k.user)] = fmt.Sprintf("%d since %d at %d", n.connections, n.since, n.seq)
		}
	}
	return fmt.Sprint(r.r.incarnation, r.r.ended, r.r.ready, r.r.base, all, r.r.count)
}

// Count returns the number of entries, including tombstones.
func (r *Replica) Count() int { return r.r.count }

// Packet is a message that a node publishes.
type Packet struct {
	Subject string
	Header  nats.Header
	Data    []byte
}

// Node exposes stateMachine to tests.
type Node struct{ m *stateMachine }

func NewNode(name string, incarnation uint64, opts Options) *Node {
	return &Node{newStateMachine(name, incarnation, options.Fill(opts, DefaultOptions()))}
}

func (n *Node) Start(now time.Time) { n.m.start(now) }
func (n *Node) Join(now time.Time, c status.ConversationID, u status.UserID, conn uint64) {
	n.m.join(now, key{c, u}, conn)
}

func (n *Node) Leave(now time.Time, c status.ConversationID, u status.UserID, conn uint64) {
	n.m.leave(now, key{c, u}, conn)
}

func (n *Node) Receive(now time.Time, p Packet) error {
	m, err := decode(p.Subject, p.Header, p.Data)
	if err == nil {
		n.m.receive(now, m)
	}
	return err
}

func (n *Node) Step(now time.Time) ([]Packet, time.Time) {
	out, next := n.m.step(now)
	return packets(out), next
}

func (n *Node) Bye(now time.Time) []Packet { return packets(n.m.bye(now)) }

func (n *Node) List(c status.ConversationID) []Member { return n.m.view.list(c) }

// Size returns the total number of items in the node's state.
func (n *Node) Size() int {
	size := len(n.m.local.keys) + len(n.m.local.leaving) + len(n.m.view.present) + len(n.m.dirty) +
		len(n.m.announcer.announced) + len(n.m.announcer.pending) + len(n.m.announcer.confirms) + len(n.m.announcer.repeats) +
		len(n.m.announcer.recent) + len(n.m.announcer.recentExpiries)
	for r := range maps.Values(n.m.view.replicas) {
		size += r.count + len(r.tombstones)
	}
	return size
}

func packets(out []outgoing) (all []Packet) {
	for _, o := range out {
		m := o.encode()
		all = append(all, Packet{m.Subject, m.Header, m.Data})
	}
	return all
}

// Transport is the exported form of transport.
type Transport interface {
	Listen(subject string) (<-chan *nats.Msg, func() error, error)
	Publish(m *nats.Msg) error
	Flush(ctx context.Context) error
}

type transportAdapter struct{ Transport }

func (w transportAdapter) subscribe(s string) (<-chan *nats.Msg, func() error, error) {
	return w.Listen(s)
}
func (w transportAdapter) publish(m *nats.Msg) error       { return w.Publish(m) }
func (w transportAdapter) flush(ctx context.Context) error { return w.Flush(ctx) }

// NewWithTransport creates a tracker that uses w instead of NATS.
func NewWithTransport(w Transport, opts Options) (*Tracker, error) {
	return newTracker(transportAdapter{w}, opts)
}
