package intake

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/status"
)

// maxProxyWait is how long Stop waits for acknowledgements that still have to be relayed.
const maxProxyWait = 5 * time.Second

// ackProxy relays JetStream's replies to publishers in other accounts. It needs no lookup table,
// because the subject of each reply contains the publisher's.
type ackProxy struct {
	nc    *nats.Conn
	inbox replysubject.Inbox
	sub   *nats.Subscription

	mu          sync.Mutex // guards the fields below
	outstanding int
	idle        chan struct{} // non-nil while Stop waits for outstanding to reach 0
}

func newAckProxy(nc *nats.Conn) *ackProxy {
	return &ackProxy{nc: nc, inbox: replysubject.Inbox(nc.NewInbox())}
}

func (p *ackProxy) start() (err error) {
	p.sub, err = p.nc.Subscribe(p.inbox.All(), p.forwardReply)
	return err
}

func (p *ackProxy) stop() {
	if p.sub != nil {
		_ = p.sub.Unsubscribe()
	}
}

// acquire counts one outstanding reply, until release.
func (p *ackProxy) acquire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.outstanding++
}

func (p *ackProxy) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.outstanding > 0 {
		p.outstanding--
	}
	if p.outstanding == 0 && p.idle != nil {
		close(p.idle)
		p.idle = nil
	}
}

func (p *ackProxy) forwardReply(m *nats.Msg) {
	defer p.release()
	data := m.Data
	if m.Header.Get("Status") == "503" {
		data = status.ErrUnavailable.Withf("the stream is not responding: publish again with the same id").Response()
	}
	_ = p.nc.Publish(p.inbox.ParseImported(m.Subject), data)
}

// waitIdle waits until no replies are outstanding.
func (p *ackProxy) waitIdle(ctx context.Context) error {
	p.mu.Lock()
	if p.outstanding == 0 {
		p.mu.Unlock()
		return nil
	}
	idle := make(chan struct{})
	p.idle = idle
	p.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, maxProxyWait)
	defer cancel()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
