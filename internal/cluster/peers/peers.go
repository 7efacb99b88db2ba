package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// Subject prefixes, each followed by the message kind and the sender's name. nats.conf grants
// them to $PEERS_KEY.
const (
	broadcastPrefix = "peers.tell."
	requestPrefix   = "peers.ask."
	anyKind         = "*.*"
)

// Message kinds that this package sends itself.
const (
	kindHello = "hello"
	kindBye   = "bye"
)

// startTimeout limits how long Start waits for the server.
const startTimeout = 5 * time.Second

// Peers connects one node to the other nodes. It cannot be restarted after Stop. It is safe for
// concurrent use.
type Peers struct {
	nc   *nats.Conn // nil on a standalone server
	opts Options

	createdAt time.Time // the origin of the hellos' stamps

	tasks lifecycle.Group // the hello loop and running handlers

	mu          sync.Mutex // guards the fields below
	self        Node
	others      map[string]*member
	departed    map[string]time.Time // nodes that have just said bye, which others may still report
	reportedAt  map[string]time.Time // when a data node was last in contact with each node
	exposedAt   time.Time            // see Exposure
	reporter    func() Report        // may be nil
	onDiscover  []func(string)
	subscribers map[string][]func(node string, data []byte)
	handlers    map[string]func(context.Context, []byte) (any, error)
	subs        []*nats.Subscription
}

// New returns the Peers for this node. nc must be a connection of the peers component with echo
// disabled, or nil on a standalone server.
func New(nc *nats.Conn, self Node, opts Options) (*Peers, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if self.Name == "" || strings.ContainsAny(self.Name, ".*> \t\r\n") {
		return nil, fmt.Errorf("peers: node name %s is not a valid subject token", status.Quote(self.Name))
	}
	p := &Peers{
		nc: nc, opts: options.Fill(opts, DefaultOptions()), self: self, others: map[string]*member{},
		createdAt:   time.Now(),
		departed:    map[string]time.Time{},
		reportedAt:  map[string]time.Time{},
		subscribers: map[string][]func(string, []byte){},
		handlers:    map[string]func(context.Context, []byte) (any, error){},
	}
	Handle(p, kindForget, func(_ context.Context, node string) (bool, error) { return p.markRemoved(node), nil })
	return p, nil
}

// Alone reports whether the node runs without a cluster.
func (p *Peers) Alone() bool { return p.nc == nil }

// Start subscribes to the other nodes' messages and starts announcing this node. It may be
// called only once.
func (p *Peers) Start(ctx context.Context) error {
	if p.nc == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.subs != nil || p.tasks.Closed() {
		return errors.New("peers: already started or stopped; create a new instance")
	}
	for _, in := range []struct {
		root string
		take nats.MsgHandler
	}{{broadcastPrefix, p.handleBroadcast}, {requestPrefix, p.handleRequest}} {
		sub, err := p.nc.Subscribe(in.root+anyKind, in.take)
		if err != nil {
			return fmt.Errorf("peers: %w", err)
		}
		p.subs = append(p.subs, sub)
	}
	if err := natsconn.Flush(ctx, p.nc, startTimeout); err != nil {
		return fmt.Errorf("peers: %w", err)
	}
	p.tasks.Go(p.helloLoop)
	return nil
}

// Stop announces the shutdown and waits for all goroutines to exit. It may be called twice, or
// without Start.
func (p *Peers) Stop(ctx context.Context) error {
	p.mu.Lock()
	subs := p.subs
	first := p.tasks.Cancel()
	p.mu.Unlock()
	if subs == nil || !first {
		p.tasks.Stop()
		return nil
	}
	for _, sub := range subs {
		_ = sub.Unsubscribe() // the connection is about to close anyway
	}
	p.tasks.Stop()
	p.Tell(kindBye, struct{}{})
	if err := natsconn.Flush(ctx, p.nc, startTimeout); err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
		return fmt.Errorf("peers: failed to announce shutdown to the other nodes: %w", err)
	}
	return nil
}

// helloLoop sends a hello every HelloInterval until Stop is called.
func (p *Peers) helloLoop() {
	p.sendHello()
	for range pause.Ticks(p.tasks.Done(), p.opts.HelloInterval) {
		p.pruneSilent()
		p.pruneRemoved()
		p.sendHello()
	}
}

// helloMessage is a node's periodic announcement.
type helloMessage struct {
	Node
	Now time.Time `json:"now"` // by the sender's clock
	// Isolated is true if the sender is not connected to a majority of the data nodes.
	Isolated bool `json:"apart,omitempty"`
	// Contacts lists the nodes that the sender is in contact with. Only data nodes set it.
	Contacts []string `json:"hears,omitempty"`
	// See echo.go.
	Stamp  int64            `json:"stamp,omitempty"`
	Echoes map[string]int64 `json:"echoes,omitempty"`
	Report *Report          `json:"report,omitempty"`
}

func (p *Peers) sendHello() {
	c := p.countDataNodes()
	hello := helloMessage{Node: p.Self(), Now: time.Now(), Isolated: !c.isMajority(c.connected), Contacts: p.contacts()}
	p.addReport(&hello)
	p.Tell(kindHello, hello)
}

// Tell broadcasts a message to all other nodes without blocking. Nodes that are unreachable at
// that moment never receive it.
func (p *Peers) Tell(kind string, payload any) {
	if p.nc == nil {
		return
	}
	data, err := json.Marshal(payload)
	if err == nil {
		err = p.nc.Publish(broadcastPrefix+kind+"."+p.self.Name, data)
	}
	if err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
		p.opts.Logger.Warn("failed to publish to the other nodes", "kind", kind, "error", err)
	}
}

// Subscribe registers f for broadcasts of the given kind from other nodes. Calls are
// sequential, so f must not block: it would delay all broadcasts.
func Subscribe[T any](p *Peers, kind string, f func(node string, received T)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.subscribers[kind] = append(p.subscribers[kind], func(node string, data []byte) {
		var received T
		if err := json.Unmarshal(data, &received); err != nil {
			p.opts.Logger.Warn("cannot decode a message from another node", "node", node, "kind", kind, "error", err)
			return
		}
		f(node, received)
	})
}

func (p *Peers) handleBroadcast(m *nats.Msg) {
	kind, node, ok := p.parseSubject(m, broadcastPrefix)
	if !ok {
		return
	}
	switch kind {
	case kindHello:
		var g helloMessage
		if err := json.Unmarshal(m.Data, &g); err == nil && g.Name == node {
			p.handleHello(g)
		}
		return
	case kindBye:
		p.handleBye(node)
		return
	}
	p.markSeen(node)
	p.mu.Lock()
	subscribers := p.subscribers[kind]
	p.mu.Unlock()
	for _, f := range subscribers {
		f(node, m.Data)
	}
}

// parseSubject returns the kind and sender of a message. ok is false if the sender has this
// node's name.
func (p *Peers) parseSubject(m *nats.Msg, root string) (kind, node string, ok bool) {
	kind, node, ok = strings.Cut(strings.TrimPrefix(m.Subject, root), ".")
	return kind, node, ok && node != p.self.Name
}
