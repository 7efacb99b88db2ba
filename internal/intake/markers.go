package intake

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	// markerToken starts the reply subject of a marker: <ackRouter.redirectPrefix>marker.<number>,
	// followed by the publisher's reply subject if there is one.
	markerToken = "marker"
	// maxMarkedReply keeps that subject within what the owner of the runs can relay.
	maxMarkedReply = 160
)

// markers reports the stream's progress to the window. JetStream replies directly to publishers,
// so the reply to about every 64th status is redirected through here. It is safe for concurrent
// use.
type markers struct {
	service *Service

	mu      sync.Mutex          // guards pending
	pending map[int64]time.Time // markers with a reply that a publisher waits for
}

// send counts a status against the window, and calls publish with the reply subject to use. If
// keepReply is true, that is always the publisher's.
func (m *markers) send(subject, reply string, bytes int, keepReply bool, publish func(reply string) *status.Error) *status.Error {
	marker := m.service.window.Sent(flow.Cost(bytes))
	if marker == 0 {
		return publish(reply)
	}
	inbox := m.service.acks.redirectPrefix + markerToken + "." + strconv.FormatInt(marker, 10)
	switch {
	case keepReply || len(reply) > maxMarkedReply:
		m.probe(subject, inbox)
		return publish(reply)
	case reply != "":
		inbox += "." + reply
		m.expect(marker)
	}
	refusal := publish(inbox)
	if refusal != nil {
		m.confirm(marker)
	}
	return refusal
}

// probe sends a message that the stream rejects when its turn comes. Unlike an acknowledgement,
// the reply does not wait for replication.
func (m *markers) probe(subject, inbox string) {
	header := nats.Header{nats.ExpectedStreamHdr: {"none"}}
	_ = m.service.nc.PublishMsg(&nats.Msg{Subject: subject, Reply: inbox, Header: header}) // the window times out
}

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
