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

// Tracker tracks presence on one node. It cannot be restarted after Stop. It is safe for
// concurrent use.
type Tracker struct {
	opts      Options
	transport transport
	wake      chan struct{} // signals a change for step to process
	tasks     lifecycle.Group

	mu       sync.Mutex // guards the fields below
	state    *stateMachine
	started  bool
	received uint64
	invalid  uint64
}

// transport is the subset of a NATS connection that the tracker uses. subscribe delivers the
// subject's messages on the channel until the returned function is called.
type transport interface {
	subscribe(subject string) (<-chan *nats.Msg, func() error, error)
	publish(m *nats.Msg) error
	flush(ctx context.Context) error
}

// New creates a Tracker without starting it. nc needs permission to publish to presence.* and
// presence.node.*, and to subscribe to presence.node.*. It may use nats.NoEcho, because the
// tracker does not need its own messages.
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

// Start subscribes to the other nodes and starts sending snapshots. Announcements begin after
// Options.Settle. ctx applies only to startup.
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

// Stop waits for the tracker's goroutine to exit and sends a bye to the other nodes. The
// gateway's connections should have left before it is called. The last node announces that all
// members have left. Otherwise the other nodes count this node's members until the grace period
// ends.
func (t *Tracker) Stop(ctx context.Context) error {
	t.mu.Lock()
	started := t.started
	first := t.tasks.Cancel()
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

// Join records that a connection has its first subscription in the conversation. conn
// identifies the connection on this node. Join is idempotent and does not block.
func (t *Tracker) Join(c status.ConversationID, u status.UserID, conn uint64) {
	t.change(func(now time.Time) { t.state.join(now, key{c, u}, conn) })
}

// Leave records that a connection's last subscription in the conversation has ended. The
// connection still counts for Options.Grace. Leave has no effect if the connection has not
// joined, and does not block.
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

// List returns the conversation's members on all nodes, in order of arrival. The result is
// never nil.
func (t *Tracker) List(c status.ConversationID) []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state.view.list(c)
}

// Stats holds a Tracker's current state and its counters since New.
type Stats struct {
	// Ready is true if this node announces its share of the conversations.
	Ready bool `json:"ready"`
	// Nodes is the number of known nodes, including this one.
	Nodes int `json:"nodes"`
	// Conversations is the number of conversations with members on any node. Members is the
	// total of their members; a user counts once per conversation.
	Conversations int `json:"conversations"`
	Members       int `json:"members"`
	// Connections is the number of this node's open connections, counted once per conversation.
	Connections int `json:"connections"`
	// Announced is the number of announcements that this node has sent on presence.<c>.
	Announced uint64 `json:"announced"`
	// Received is the number of node protocol messages received, and Invalid the number of
	// those that were malformed.
	Received uint64 `json:"received"`
	Invalid  uint64 `json:"invalid"`
	// Overflow counts the entries and nodes dropped because of MaxMembers and MaxNodes.
	Overflow uint64 `json:"overflow"`
}

// Stats returns the current statistics.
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

// run processes messages, changes and timers until Stop.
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

// step publishes the messages that are due and returns the time until the next step.
func (t *Tracker) step() time.Duration {
	now := time.Now()
	t.mu.Lock()
	out, next := t.state.step(now)
	t.mu.Unlock()
	t.publish(out)
	return time.Until(next) // never zero, because a snapshot is always scheduled
}

func (t *Tracker) publish(out []outgoing) {
	for _, o := range out {
		if err := t.transport.publish(o.encode()); err != nil {
			t.opts.Logger.Warn("presence: failed to publish", "subject", o.subject, "error", err)
		}
	}
}

// receive handles a node protocol message, which may be this node's own if the connection
// echoes.
func (t *Tracker) receive(m *nats.Msg) {
	msg, err := decode(m.Subject, m.Header, m.Data)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.received++
	if err != nil {
		t.invalid++
		t.opts.Logger.Warn("presence: ignoring invalid message from another node", "subject", m.Subject, "error", err)
		return
	}
	nodes := len(t.state.peers)
	conflicts := t.state.nameConflicts
	t.state.receive(time.Now(), msg)
	if len(t.state.peers) > nodes {
		t.opts.Logger.Info("presence: discovered a node", "node", msg.Node)
	}
	if t.state.nameConflicts > conflicts {
		t.opts.Logger.Warn("presence: another node has this node's name: give each its own server_name in nats.conf", "node", msg.Node)
	}
}
