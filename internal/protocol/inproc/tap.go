package inproc

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// Tap is an argument for nats.InProcessServer. It serves one nats.Conn, across reconnects.
type Tap struct {
	server  nats.InProcessConnProvider
	current atomic.Pointer[conn]
	// parsed is the channel of all tapped subscriptions, so nats.go starts no goroutine for them. It
	// gets messages only if the Tap is not Fast.
	parsed chan *nats.Msg
	isFast bool

	// subscribing is read-locked from before a SUB can reach the server until its entry is in subs.
	subscribing sync.RWMutex

	mu   sync.RWMutex             // guards subs; never held during a call to nats.go or a Handler
	subs map[string]*subscription // by keyOf
}

// NewTap returns a Tap that connects to the server.
func NewTap(server nats.InProcessConnProvider) *Tap {
	return &Tap{server: server, isFast: Fast(), parsed: make(chan *nats.Msg, 1), subs: map[string]*subscription{}}
}

// InProcessConn implements nats.InProcessConnProvider.
func (t *Tap) InProcessConn() (net.Conn, error) {
	pipe, err := t.server.InProcessConn()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: pipe, tap: t}
	t.current.Store(c)
	return c, nil
}

func tapOf(nc *nats.Conn) *Tap {
	t, _ := nc.Opts.InProcessServer.(*Tap)
	return t
}

// Tapped reports whether nc has a Tap.
func Tapped(nc *nats.Conn) bool { return tapOf(nc) != nil }

// Msg is a received message. It and its bytes are valid only during the Handler call.
type Msg struct {
	Subject, Reply []byte
	// Header is the whole header block, which may be malformed: see natsproto.ParseHeader.
	Header []byte
	Data   []byte
	// Backlog is true if the server has much more to send. It closes a connection that falls
	// too far behind, so a handler should then only queue the message.
	Backlog bool
}

// Handler receives the messages of a subscription, one call at a time. It runs in the
// connection's read loop, so it must not block or wait for a reply. A call may still be in
// progress when the subscription has closed.
type Handler struct {
	Message func(*Msg)
	// Idle, if set, is called after one or more messages, before the connection waits for the
	// server or handles anything else. Flush a Writer here.
	Idle func()
	// Closed, if set, is called when the subscription has ended. It must not call nats.go.
	Closed func()
}

type subscription struct {
	Handler
	nc *nats.Conn
}

// Subscribe subscribes in a queue group, or in none if queue is empty. The caller must not set
// the subscription's closed handler.
func Subscribe(nc *nats.Conn, subject, queue string, h Handler) (*nats.Subscription, error) {
	t := tapOf(nc)
	if t == nil {
		return subscribeUntapped(nc, subject, queue, h)
	}
	t.subscribing.RLock()
	defer t.subscribing.RUnlock()
	sub, err := nc.ChanQueueSubscribe(subject, queue, t.parsed)
	if err != nil {
		return nil, err
	}
	sid := t.keyOf(sub)
	t.mu.Lock()
	t.subs[sid] = &subscription{h, nc}
	t.mu.Unlock()
	onClosed(sub, func() {
		t.mu.Lock()
		delete(t.subs, sid)
		t.mu.Unlock()
		if h.Closed != nil {
			h.Closed()
		}
	})
	return sub, nil
}

// onClosed calls closed once, even if the connection was closed just after sub was made.
func onClosed(sub *nats.Subscription, closed func()) {
	once := sync.OnceFunc(closed)
	sub.SetClosedHandler(func(string) { once() })
	if !sub.IsValid() {
		once()
	}
}

// find returns the tapped subscription with the sid, or nil if it belongs to nats.go.
func (t *Tap) find(sid []byte) *subscription {
	if s := t.lookUp(sid); s != nil {
		return s
	}
	t.subscribing.Lock() // the first message may arrive before Subscribe has registered the sid
	defer t.subscribing.Unlock()
	return t.lookUp(sid)
}

func (t *Tap) lookUp(sid []byte) *subscription {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.subs[string(sid)]
}

// HasMalformedHeader reports whether a received message had a header block that nats.go could not
// decode. nats.go 1.55 drops such a block.
func HasMalformedHeader(m *nats.Msg) bool {
	return m.Header == nil && m.Size() > len(m.Subject)+len(m.Reply)+len(m.Data)
}

func msgOf(m *nats.Msg) *Msg {
	header := natsproto.AppendFields(nil, m.Header).AppendBlock(nil)
	if HasMalformedHeader(m) {
		header = []byte("malformed")
	}
	return &Msg{Subject: []byte(m.Subject), Reply: []byte(m.Reply), Header: header, Data: m.Data}
}

func subscribeUntapped(nc *nats.Conn, subject, queue string, h Handler) (*nats.Subscription, error) {
	sub, err := nc.QueueSubscribe(subject, queue, func(m *nats.Msg) {
		h.Message(msgOf(m))
		if h.Idle != nil {
			h.Idle()
		}
	})
	if err != nil {
		return nil, err
	}
	_ = sub.SetPendingLimits(-1, -1) // the handler does not block; fails only if sub has closed
	if h.Closed != nil {
		onClosed(sub, h.Closed)
	}
	return sub, nil
}
