package intake

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/status"
)

// maxRelayWait is how long Stop waits for acknowledgements that still have to be relayed.
const maxRelayWait = 5 * time.Second

// relay forwards JetStream's replies to publishers in other accounts. It needs no lookup table,
// because the subject of each reply contains the publisher's.
type relay struct {
	nc    *nats.Conn
	inbox replysubject.Inbox
	sub   *nats.Subscription

	mu          sync.Mutex // guards the fields below
	outstanding int
	idle        chan struct{} // non-nil while Stop waits for outstanding to reach 0
}

func newRelay(nc *nats.Conn) *relay {
	return &relay{nc: nc, inbox: replysubject.Inbox(nc.NewInbox())}
}

func (r *relay) start() (err error) {
	r.sub, err = r.nc.Subscribe(r.inbox.All(), r.forwardReply)
	return err
}

func (r *relay) stop() {
	if r.sub != nil {
		_ = r.sub.Unsubscribe()
	}
}

// acquire counts one outstanding reply, until release.
func (r *relay) acquire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outstanding++
}

func (r *relay) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.outstanding > 0 {
		r.outstanding--
	}
	if r.outstanding == 0 && r.idle != nil {
		close(r.idle)
		r.idle = nil
	}
}

func (r *relay) forwardReply(m *nats.Msg) {
	defer r.release()
	data := m.Data
	if m.Header.Get("Status") == "503" {
		data = status.ErrUnavailable.Withf("the stream is not responding: publish again with the same id").Response()
	}
	_ = r.nc.Publish(r.inbox.ParseImported(m.Subject), data)
}

// waitIdle waits until no replies are outstanding.
func (r *relay) waitIdle(ctx context.Context) error {
	r.mu.Lock()
	if r.outstanding == 0 {
		r.mu.Unlock()
		return nil
	}
	idle := make(chan struct{})
	r.idle = idle
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, maxRelayWait)
	defer cancel()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
