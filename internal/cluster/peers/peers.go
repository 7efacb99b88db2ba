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
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// Subjects, each followed by the kind and the node that speaks. nats.conf allows them to
// $PEERS_KEY.
const (
	broadcastPrefix = "peers.tell."
	requestPrefix   = "peers.ask."
	anyKind         = "*.*"
)

// Kinds that are told by the package itself.
const (
	kindHello = "hello"
	kindBye   = "bye"
)

// startTimeout bounds the wait for the server in Start.
const startTimeout = 5 * time.Second

// Peers is one node's way to the others. New makes it, Start and Stop are its one life.
// Safe for concurrent use.
type Peers struct {
	nc   *nats.Conn // nil: the node is alone
	opts Options

	tasks lifecycle.Group // hellos, and answers under way

	mu          sync.Mutex // guards what follows
	self        Node
	others      map[string]*member
	departed    map[string]time.Time // nodes that have just said bye, which others may still report
	onDiscover  []func(string)
	subscribers map[string][]func(node string, data []byte)
	handlers    map[string]func(context.Context, []byte) (any, error)
	subs        []*nats.Subscription
}

// New returns the Peers of this node. nc is a connection of PartPeers that does not echo;
// nil for a node alone.
func New(nc *nats.Conn, self Node, opts Options) (*Peers, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if self.Name == "" || strings.ContainsAny(self.Name, ".*> \t\r\n") {
		return nil, fmt.Errorf("peers: node name %s is not a valid subject token", status.Quote(self.Name))
	}
	return &Peers{
		nc: nc, opts: options.Fill(opts, DefaultOptions()), self: self, others: map[string]*member{},
		departed:    map[string]time.Time{},
		subscribers: map[string][]func(string, []byte){},
		handlers:    map[string]func(context.Context, []byte) (any, error){},
	}, nil
}

// Alone is true for a node of no cluster: nobody hears it, nobody is heard.
func (p *Peers) Alone() bool { return p.nc == nil }

// Start begins to hear the others, and to say that this node is there. A Peers is started
// once.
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
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := p.nc.FlushWithContext(ctx); err != nil {
		return fmt.Errorf("peers: %w", err)
	}
	p.tasks.Go(p.helloLoop) // ends with Stop
	return nil
}

// Stop says bye, and returns when nothing is under way any more. Stopping twice, or without
// Start, is fine.
func (p *Peers) Stop(ctx context.Context) error {
	p.mu.Lock()
	subs, first := p.subs, p.tasks.Cancel()
	p.mu.Unlock()
	if subs == nil || !first {
		p.tasks.Stop()
		return nil
	}
	for _, sub := range subs {
		_ = sub.Unsubscribe() // the connection closes soon in any case
	}
	p.tasks.Stop()
	p.Tell(kindBye, struct{}{})
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := p.nc.FlushWithContext(ctx); err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
		return fmt.Errorf("peers: failed to announce shutdown to the other nodes: %w", err)
	}
	return nil
}

// greet says hello until Stop.
func (p *Peers) helloLoop() {
	p.sendHello()
	for range pause.Ticks(p.tasks.Done(), p.opts.HelloInterval) {
		p.pruneSilent()
		p.sendHello()
	}
}

// greeting is a hello.
type helloMessage struct {
	Node
	Now time.Time `json:"now"` // by the clock of who says it
	// Apart: it is not connected to most of those that store.
	Isolated bool `json:"apart,omitempty"`
	// Hears are the nodes that a data node hears.
	Contacts []string `json:"hears,omitempty"`
}

func (p *Peers) sendHello() {
	c := p.countDataNodes()
	p.Tell(kindHello, helloMessage{Node: p.Self(), Now: time.Now(), Isolated: !c.isMajority(c.connected), Contacts: p.contacts()})
}

// Tell says something to all other nodes. Who does not hear it just now never will. It does
// not wait.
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

// Hear has f called for what other nodes tell of the kind, one after the other. f must not
// wait: it holds up all that is told.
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

// told takes in what a node tells.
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

// from says of which kind a message is, and of which node; false for one of this node's name.
func (p *Peers) parseSubject(m *nats.Msg, root string) (kind, node string, ok bool) {
	kind, node, ok = strings.Cut(strings.TrimPrefix(m.Subject, root), ".")
	return kind, node, ok && node != p.self.Name
}
