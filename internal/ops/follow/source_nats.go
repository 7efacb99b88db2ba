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
const minReadInterval, maxReadInterval = 20 * time.Millisecond, 5 * time.Second

// NATSSource reads with an operator's key. Live delivery over NATS is at most once, so it serves
// only as the signal to read the history.
type NATSSource struct {
	conversation status.ConversationID
	dial         func() (*nats.Conn, error)
	conn         *nats.Conn
	changed      chan struct{}
}

// NewNATSSource returns a source that calls dial whenever it has no open connection. The caller
// must close it.
func NewNATSSource(conversation status.ConversationID, dial func() (*nats.Conn, error)) *NATSSource {
	return &NATSSource{conversation: conversation, dial: dial, changed: make(chan struct{}, 1)}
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
	s.conn.SetClosedHandler(func(*nats.Conn) { pause.Wake(s.changed) })
	_, err = s.conn.Subscribe(status.ConversationSubjects(s.conversation), func(*nats.Msg) { pause.Wake(s.changed) })
	return err
}

func (s *NATSSource) live(ctx context.Context, f *follower) error {
	for pause.For(ctx.Done(), minReadInterval) {
		if err := f.catchUp(ctx); err != nil {
			return err
		}
		select {
		case <-s.changed:
		case <-time.After(maxReadInterval):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (s *NATSSource) history(ctx context.Context, q query) (p page, err error) {
	var count uint64
	err = s.request(ctx, status.EdgeHistory, q, func(m *nats.Msg) bool {
		number := func(name string) uint64 {
			n, _ := strconv.ParseUint(m.Header.Get(name), 10, 64) // 0 if it is absent
			return n
		}
		if len(m.Data) > 0 {
			p.entries = append(p.entries, entry{number(status.HeaderSequence), m.Data})
			return true
		}
		count, p.NextAfter, p.Truncated = number(status.HeaderCount), number(status.HeaderNextAfter), number(status.HeaderTruncated)
		p.Epoch, p.More = m.Header.Get(status.HeaderEpoch), m.Header.Get(status.HeaderMore) == "true"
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
	if err := s.connect(); err != nil {
		return err
	}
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
