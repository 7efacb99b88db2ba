package presence

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// Tracker is the presence of one node. New makes it, Start and Stop are its one
// life. Safe for concurrent use.
type Tracker struct {
	opts      Options
	transport transport
	wake      chan struct{} // something changed that step should see
	tasks     lifecycle.Group

	mu       sync.Mutex // guards what follows
	state    *stateMachine
	started  bool
	received uint64
	invalid  uint64
}

// wire is what the tracker needs of a NATS connection. listen hands over what
// comes on the subject until the returned function is called.
type transport interface {
	subscribe(subject string) (<-chan *nats.Msg, func() error, error)
	publish(subject string, data []byte) error
	flush(ctx context.Context) error
}

// New checks the options and starts nothing. nc must be allowed to publish
// presence.* and presence.node.*, and to subscribe to presence.node.*. With
// nats.NoEcho it is spared its own messages; it does not need them.
func New(nc *nats.Conn, opts Options) (*Tracker, error) {
	if nc == nil {
		return nil, errors.New("presence: the connection is required")
	}
	return newTracker(natsTransport{nc}, opts)
}

func newTracker(w transport, opts Options) (*Tracker, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if opts.Node == "" {
		return nil, errors.New("presence: the node name is required")
	}
	opts = options.Fill(opts, DefaultOptions())
	return &Tracker{
		opts: opts, transport: w,
		wake:  make(chan struct{}, 1),
		state: newStateMachine(opts.Node, uint64(time.Now().UnixMicro()), opts),
	}, nil
}

// Start returns when this node hears the others and has said that it is there. It
// announces nothing for another Options.Settle. The context is for starting only.
func (t *Tracker) Start(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.tasks.Start() {
		return ErrStarted
	}
	in, unsubscribe, err := t.transport.subscribe(nodeSubjects)
	if err != nil {
		return fmt.Errorf("presence: subscribe to %s: %w", nodeSubjects, err)
	}
	if err := t.transport.flush(ctx); err != nil {
		return errors.Join(fmt.Errorf("presence: subscribe to %s: %w", nodeSubjects, err), unsubscribe())
	}
	t.state.start(time.Now())
	t.started = true
	t.tasks.Go(func() { t.run(in, unsubscribe) })
	return nil
}

// Stop says bye to the other nodes and returns when the tracker's goroutine has
// ended. The gateways should have left by then. Of the last node it says that
// nobody is present any more; of others the members count until the grace is over.
func (t *Tracker) Stop(ctx context.Context) error {
	t.mu.Lock()
	started, first := t.started, t.tasks.Cancel()
	t.mu.Unlock()
	if err := t.tasks.Wait(ctx); err != nil {
		return fmt.Errorf("presence: stop: %w", err)
	}
	if !started || !first {
		return nil
	}
	t.mu.Lock()
	out := t.state.bye(time.Now())
	t.mu.Unlock()
	t.publish(out)
	if err := t.transport.flush(ctx); err != nil {
		return fmt.Errorf("presence: stop: %w", err)
	}
	return nil
}

// Join counts a connection in: it has its first subscription in the conversation.
// conn is the connection's number, unique on this node. Joining twice is joining
// once. It does not wait.
func (t *Tracker) Join(c status.ConversationID, u status.UserID, conn uint64) {
	t.change(func(now time.Time) { t.state.join(now, key{c, u}, conn) })
}

// Leave counts a connection out: its last subscription in the conversation has
// ended. It goes on to be shown for Options.Grace. Leaving without having joined, or
// twice, changes nothing. It does not wait.
func (t *Tracker) Leave(c status.ConversationID, u status.UserID, conn uint64) {
	t.change(func(now time.Time) { t.state.leave(now, key{c, u}, conn) })
}

func (t *Tracker) change(do func(now time.Time)) {
	t.mu.Lock()
	if !t.tasks.Closed() {
		do(time.Now())
	}
	t.mu.Unlock()
	pause.Wake(t.wake)
}

// List returns who is present in the conversation, on all nodes, in the order of
// their arrival. It is never nil.
func (t *Tracker) List(c status.ConversationID) []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state.view.list(c)
}

// Stats are counts of a tracker.
type Stats struct {
	// Ready: this node announces its share of the conversations.
	Ready bool `json:"ready"`
	// Nodes are the known ones, this one included.
	Nodes int `json:"nodes"`
	// Conversations with somebody present and Members in them, on all nodes: a user
	// counts once in each conversation.
	Conversations int `json:"conversations"`
	Members       int `json:"members"`
	// Connections of this node, once for each conversation, without those that left.
	Connections int `json:"connections"`
	// Announced by this node on presence.<c>, since New, as what follows.
	Announced uint64 `json:"announced"`
	// Received messages of nodes, and those of them that made no sense.
	Received uint64 `json:"received"`
	Invalid  uint64 `json:"invalid"`
	// Overflow counts what was left out because of MaxMembers and MaxNodes.
	Overflow uint64 `json:"overflow"`
}

// Stats returns the counts of now.
func (t *Tracker) Stats() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.state
	return Stats{
		Ready:         m.ready,
		Nodes:         len(m.peers) + 1,
		Conversations: len(m.view.present),
		Members:       m.view.users,
		Connections:   m.local.connections,
		Announced:     m.announcer.sent,
		Received:      t.received,
		Invalid:       t.invalid,
		Overflow:      m.overflow,
	}
}

// run receives, and does what is due, until Stop.
func (t *Tracker) run(in <-chan *nats.Msg, unsubscribe func() error) {
	defer func() {
		if err := unsubscribe(); err != nil {
			t.opts.Logger.Warn("presence: failed to unsubscribe", "error", err)
		}
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-t.tasks.Done():
			return
		case m := <-in:
			t.receive(m)
		case <-t.wake:
		case <-timer.C:
		}
		timer.Reset(t.step())
	}
}

// step publishes what is due and returns how long until there is more.
func (t *Tracker) step() time.Duration {
	now := time.Now()
	t.mu.Lock()
	out, next := t.state.step(now)
	t.mu.Unlock()
	t.publish(out)
	return time.Until(next) // a snapshot is always due some time
}

func (t *Tracker) publish(out []outgoing) {
	for _, o := range out {
		if err := t.transport.publish(o.subject, encode(o.body)); err != nil {
			t.opts.Logger.Warn("presence: failed to publish", "subject", o.subject, "error", err)
		}
	}
}

// receive takes what came from a node, this one too if the connection echoes.
func (t *Tracker) receive(m *nats.Msg) {
	msg, err := decode(m.Subject, m.Data)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.received++
	if err != nil {
		t.invalid++
		t.opts.Logger.Warn("presence: ignoring invalid message from another node", "subject", m.Subject, "error", err)
		return
	}
	nodes, conflicts := len(t.state.peers), t.state.nameConflicts
	t.state.receive(time.Now(), msg)
	if len(t.state.peers) > nodes {
		t.opts.Logger.Info("presence: discovered a node", "node", msg.Node)
	}
	if t.state.nameConflicts > conflicts {
		t.opts.Logger.Warn("presence: another node has this node's name: give each its own server_name in nats.conf", "node", msg.Node)
	}
}
