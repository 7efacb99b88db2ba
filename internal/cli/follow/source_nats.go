package follow

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// The bounds on the time between two reads of the history.
const minReadInterval, maxReadInterval = 10 * time.Millisecond, 5 * time.Second

// NATSSource reads with an operator's key. Live delivery over NATS is at most once, so it reads the
// history when a sequence is skipped, and periodically in case the last status was lost.
type NATSSource struct {
	conversation status.ConversationID
	dial         func() (*nats.Conn, error)
	conn         *nats.Conn
	statuses     *nats.Subscription
	held         *nats.Msg // received from statuses, but not printed yet
}

// NewNATSSource returns a source that calls dial whenever it has no open connection. The caller
// must close it.
func NewNATSSource(conversation status.ConversationID, dial func() (*nats.Conn, error)) *NATSSource {
	return &NATSSource{conversation: conversation, dial: dial}
}

// Close closes the connection.
func (s *NATSSource) Close() {
	if s.conn != nil {
		s.conn.Close()
	}
}

func (s *NATSSource) connect() (err error) {
	if s.conn != nil && !s.conn.IsClosed() {
		return nil
	}
	if s.conn, err = s.dial(); err != nil {
		return err
	}
	s.held = nil
	s.statuses, err = s.conn.SubscribeSync(status.ConversationSubjects(s.conversation))
	return err
}

func (s *NATSSource) live(ctx context.Context, f *follower) error {
	for {
		more, err := f.readPage(ctx)
		if err != nil {
			return err
		}
		// The history is rate-limited, so leave it as soon as it has reached the subscription.
		if more {
			received := s.receive(ctx, minReadInterval)
			if !received || headerNumber(s.held, status.HeaderSequence) > f.after {
				continue
			}
		}
		if err := s.printSubscribed(ctx, f); err != nil {
			return err
		}
	}
}

// printSubscribed prints live statuses until the history must be read.
func (s *NATSSource) printSubscribed(ctx context.Context, f *follower) error {
	for end := time.Now().Add(maxReadInterval); s.receive(ctx, time.Until(end)); s.held = nil {
		_, category, _ := status.ParseSubject(s.held.Subject) // it matches the subscription
		if headerNumber(s.held, nats.JSLastSequence) > f.position(string(category)) {
			s.held = nil // the history has it
			break
		}
		if err := f.printOnce(ctx, entry{headerNumber(s.held, status.HeaderSequence), s.held.Data}); err != nil {
			return err
		}
	}
	if !pause.For(ctx.Done(), minReadInterval) {
		return ctx.Err()
	}
	return nil
}

// receive sets held, and reports whether there was a status in time.
func (s *NATSSource) receive(ctx context.Context, timeout time.Duration) bool {
	if s.held == nil {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		s.held, _ = s.statuses.NextMsgWithContext(ctx) // after any failure, the history is read
	}
	return s.held != nil
}

// headerNumber returns 0 if the header is absent.
func headerNumber(m *nats.Msg, name string) uint64 {
	n, _ := strconv.ParseUint(m.Header.Get(name), 10, 64)
	return n
}

func (s *NATSSource) history(ctx context.Context, q query) (p page, err error) {
	// Only this reconnects, so that no live status is printed before the epoch is checked.
	if err := s.connect(); err != nil {
		return p, err
	}
	var count uint64
	err = s.request(ctx, status.EdgeHistory, q, func(m *nats.Msg) bool {
		if len(m.Data) > 0 {
			p.entries = append(p.entries, entry{headerNumber(m, status.HeaderSequence), m.Data})
			return true
		}
		count = headerNumber(m, status.HeaderCount)
		p.NextAfter = headerNumber(m, status.HeaderNextAfter)
		p.Truncated = headerNumber(m, status.HeaderTruncated)
		p.Epoch = m.Header.Get(status.HeaderEpoch)
		p.More = m.Header.Get(status.HeaderMore) == "true"
		return false
	})
	if err == nil && count != uint64(len(p.entries)) {
		err = errors.New("a part of the history was lost in transit")
	}
	return p, err
}

func (s *NATSSource) runs(ctx context.Context, r status.RunRequest) (reply []byte, err error) {
	err = s.request(ctx, status.EdgeRun, r, func(m *nats.Msg) bool {
		reply = m.Data
		return false
	})
	return reply, err
}

// request passes the edge service's replies to more, until that returns false.
func (s *NATSSource) request(ctx context.Context, verb string, request any, more func(*nats.Msg) bool) error {
	inbox, err := s.conn.SubscribeSync(s.conn.NewInbox())
	if err != nil {
		return err
	}
	defer func() { _ = inbox.Unsubscribe() }() // fails only on a closed connection
	body, _ := json.Marshal(request)           // strings and numbers always encode
	if err := s.conn.PublishRequest(status.EdgeSubject(s.conversation, verb), inbox.Subject, body); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute) // the server cuts a reply short before that
	defer cancel()
	for {
		m, err := inbox.NextMsgWithContext(ctx)
		if err != nil {
			return err
		}
		if code := m.Header.Get(micro.ErrorCodeHeader); code != "" {
			return adminrpc.ReplyError(code, m)
		}
		if !more(m) {
			return nil
		}
	}
}
