package loadtest

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// socket is one client on the WebSocket listener.
type socket struct {
	load         *load
	user         User
	conversation *conversation
	nc           *nats.Conn // nil while the socket is closed

	mu       sync.Mutex // guards the fields below
	number   int        // number of the last status received
	sequence uint64     // stream sequence of that status
	gaps     []span     // status numbers that were skipped
}

const limitsHint = "all sockets come from one address, so check limits.connections_per_address and limits.upgrades_per_address, and `ulimit -n`"

// open logs in and subscribes. If reconnecting is true, the caller reports a closed connection.
func (s *socket) open(reconnecting bool) error {
	l := s.load
	options := append([]nats.Option{
		nats.Token(s.user.Token), nats.NoReconnect(), nats.Timeout(replyTimeout), nats.NoCallbacksAfterClientClose(),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { l.firstError.Record(err) }),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			if !reconnecting {
				l.disconnected.Add(1)
				l.firstError.Record(fmt.Errorf("a socket was closed: %w", cmp.Or(err, nats.ErrConnectionClosed)))
			}
		}),
	}, l.target.Dial...)
	nc, err := nats.Connect(l.target.WebSocket, options...)
	switch {
	case errors.Is(err, nats.ErrAuthorization):
		return fmt.Errorf("the server rejected the token of user %q (%w): if it has a token issuer, pass its tokens with --user-tokens", s.user.ID, err)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Errorf("cannot trust the server (%w): use the certificate's host name in --ws, or name its issuer with --ca-file", err)
	case err != nil && !l.connected.Load():
		return fmt.Errorf("cannot connect (%w): check that --ws is the address for clients; also, %s", err, limitsHint)
	case err != nil:
		return fmt.Errorf("cannot connect (%w): %s", err, limitsHint)
	}
	l.connected.Store(true)
	s.nc = nc
	live := s.handleStatus
	if reconnecting {
		// Publishing has ended, so the history has every status. The last ones may still arrive
		// live, ahead of the history, and would make the earlier ones count as lost.
		live = func(*nats.Msg) {}
	}
	if _, err := nc.Subscribe(status.Subject(s.conversation.ID, category), live); err != nil {
		return err
	}
	if err := cmp.Or(nc.FlushTimeout(replyTimeout), nc.LastError()); err != nil {
		return fmt.Errorf("cannot subscribe: %w", err)
	}
	return nil
}

func (s *socket) close() {
	if s.nc != nil {
		// nats.go sends the close frame first, and reports a disconnect if the server answers quickly.
		s.nc.SetDisconnectErrHandler(nil)
		s.nc.Close()
		s.nc = nil
	}
}

// handleStatus counts a status. A status that arrives after a later one counts both as a
// duplicate and as lost.
func (s *socket) handleStatus(m *nats.Msg) {
	l := s.load
	arrived := time.Since(l.start)
	var got struct{ Metadata statusMetadata }
	if json.Unmarshal(m.Data, &got) != nil || got.Metadata.Number == 0 {
		return // not published by this load test
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if got.Metadata.Number <= s.number {
		l.duplicates.Add(1)
		return
	}
	if got.Metadata.Number > s.number+1 {
		s.gaps = append(s.gaps, span{s.number + 1, got.Metadata.Number})
	}
	s.number = got.Metadata.Number
	s.sequence, _ = strconv.ParseUint(m.Header.Get(status.HeaderSequence), 10, 64)
	if l.opts.Scenario != Reconnect {
		l.latencies.record(arrived - got.Metadata.Due)
	}
	l.delivered.Add(1)
}

// missing counts the acknowledged statuses that the socket has not received. Receiving a status
// that was stored but not acknowledged does not reduce the count.
func (s *socket) missing() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.conversation.acknowledged(span{s.number + 1, s.conversation.sent + 1})
	for _, gap := range s.gaps {
		n += s.conversation.acknowledged(gap)
	}
	return n
}

// catchUp reconnects and requests the missed statuses. Like @statuswire/client, it retries with
// exponential backoff.
func (s *socket) catchUp(ctx context.Context) (err error) {
	backoff := pause.Backoff{First: 250 * time.Millisecond, Max: replyTimeout}
	for delay := backoff.Next(); delay < replyTimeout; delay = backoff.Next() {
		if err = s.open(true); err == nil {
			err = s.readHistory()
		}
		if err == nil {
			return nil
		}
		s.close()
		if !pause.For(ctx.Done(), delay/2+rand.N(delay/2)) {
			break
		}
	}
	return err
}

func (s *socket) readHistory() error {
	inbox := s.nc.NewInbox()
	replies := make(chan *nats.Msg, missedStatuses+2) // plus the first status, if it was lost, and the end marker
	if _, err := s.nc.ChanSubscribe(inbox, replies); err != nil {
		return err
	}
	s.mu.Lock()
	request := fmt.Appendf(nil, `{"categories":[%q],"after":%d}`, category, s.sequence)
	s.mu.Unlock()
	if err := s.nc.PublishRequest(status.EdgeSubject(s.conversation.ID, status.EdgeHistory), inbox, request); err != nil {
		return err
	}
	for timeout := time.After(replyTimeout); ; {
		select {
		case <-timeout:
			return errors.New("history: no reply")
		case m := <-replies:
			switch {
			case m.Header.Get(micro.ErrorHeader) != "":
				return fmt.Errorf("history: %s", m.Header.Get(micro.ErrorHeader))
			case len(m.Data) == 0:
				return nil
			}
			s.handleStatus(m)
		}
	}
}
