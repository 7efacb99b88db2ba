package intake

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
)

// maxMarkedReply keeps a marker's reply subject within what the owner of the runs can relay.
const maxMarkedReply = 160

// markers reports the stream's progress to the window. JetStream replies directly to publishers,
// so the reply to about every 64th status is redirected through here. It is safe for concurrent
// use.
type markers struct {
	service *Service

	mu      sync.Mutex          // guards pending
	pending map[int64]time.Time // markers with a reply that a publisher waits for
}

// count counts a status against the window. If a marker is due, it redirects the status's reply
// and returns the marker, or sends a probe before the status. Otherwise it returns 0.
func (m *markers) count(f *forwarder, valid *ingest.Status, mayRedirect bool) int64 {
	marker := m.service.window.Sent(flow.Cost(len(valid.Header) + len(valid.Data)))
	if marker == 0 {
		return 0
	}
	detours := m.service.acks.detours
	detour := replysubject.Detour{Kind: replysubject.Marker, Number: uint64(marker)}
	switch {
	case !mayRedirect || len(valid.Reply) > maxMarkedReply:
		_ = f.publish(valid, detours.Detour(detour), probeHeader, nil) // if this fails, the window times out
		return 0
	case len(valid.Reply) > 0:
		detour.Publisher = string(valid.Reply)
		m.expect(marker)
	}
	valid.Reply = []byte(detours.Detour(detour))
	return marker
}

// probeHeader makes the stream reject a message when its turn comes. Unlike an acknowledgement,
// the reply does not wait for replication.
var probeHeader = natsproto.AppendField(nil, nats.ExpectedStreamHdr, "none")

func (m *markers) expect(marker int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.expireLocked()
	m.pending[marker] = time.Now()
}

func (m *markers) expireLocked() {
	for marker, sentAt := range m.pending {
		if time.Since(sentAt) > ackTimeout {
			delete(m.pending, marker)
		}
	}
}

func (m *markers) confirm(marker int64) {
	m.service.window.Confirm(marker)
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.pending, marker)
}

// waitIdle waits for the replies that still have to be relayed, for as long as their publishers do.
// They never come if the stream has lost its leader.
func (m *markers) waitIdle(ctx context.Context) {
	for {
		m.mu.Lock()
		m.expireLocked()
		idle := len(m.pending) == 0
		m.mu.Unlock()
		if idle || !pause.For(ctx.Done(), time.Millisecond) {
			return
		}
	}
}
