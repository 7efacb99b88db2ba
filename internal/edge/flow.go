package edge

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// flowRegistry tracks the history replies that are under a gateway's flow control.
type flowRegistry struct {
	node string

	mu     sync.Mutex // guards active
	active map[string]*flow
}

// flow is the flow control state of one reply. nats.conf allows only gateways to publish on its
// subject.
type flow struct {
	subject string
	ready   chan struct{} // signaled when the client can take more
	gone    chan struct{} // closed by flowRegistry when the client has left
}

func newFlowRegistry(node string) *flowRegistry {
	return &flowRegistry{node: node, active: map[string]*flow{}}
}

// open registers a flow for a reply in conversation c. The caller must call close when the
// reply is finished.
func (f *flowRegistry) open(c status.ConversationID) (fl *flow, close func()) {
	token := nuid.Next()
	fl = &flow{subject: status.EdgeFlowSubject(c, token, f.node), ready: make(chan struct{}, 1), gone: make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.active[token] = fl
	return fl, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.active, token)
	}
}

// handleFlowMessage handles a gateway's signal that the client can take more or has left.
func (f *flowRegistry) handleFlowMessage(m *nats.Msg) {
	subject := strings.TrimSuffix(m.Subject, "."+f.node)
	token := subject[strings.LastIndexByte(subject, '.')+1:]
	f.mu.Lock()
	defer f.mu.Unlock()
	fl := f.active[token]
	if fl == nil {
		return
	}
	if string(m.Data) == status.EdgeFlowGone {
		delete(f.active, token)
		close(fl.gone)
		return
	}
	pause.Wake(fl.ready)
}

// wait returns true when the client is ready for the next batch. It returns false if the
// timeout expires, the client leaves, ctx ends or the service stops.
func (fl *flow) wait(ctx context.Context, timeout time.Duration, stopping <-chan struct{}) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-fl.ready:
		return true
	case <-timer.C:
	case <-fl.gone:
	case <-ctx.Done():
	case <-stopping:
	}
	return false
}
