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

// flows are the answers that a gateway paces.
type flowRegistry struct {
	node string

	mu     sync.Mutex // guards waiting
	active map[string]*flow
}

// flow paces one answer. Only a gateway may publish on its subject, by nats.conf.
type flow struct {
	subject string
	ready   chan struct{} // holds a value when the gateway has told that there is room
	gone    chan struct{} // closed by flows when nobody waits for the answer any more
}

func newFlowRegistry(node string) *flowRegistry {
	return &flowRegistry{node: node, active: map[string]*flow{}}
}

// open begins to listen for the answer about c; close it afterwards.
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

// heard takes the gateway's word that there is room, or nobody any more.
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

// wait returns true when there is room for the next batch; false when there is
// none in time, nobody waits for it, the context ends, or the service stops.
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
