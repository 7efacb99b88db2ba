package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// streamServer is a server that stores and acknowledges what NATS clients publish.
type streamServer interface {
	server
	// connectPublisher returns a new connection, and the first token of the subjects to publish on.
	connectPublisher() (nc *nats.Conn, root string, err error)
}

func (s *statuswireServer) connectPublisher() (*nats.Conn, string, error) {
	nc, err := s.connectWithKey("service")
	return nc, "status", err
}

// publisherGroup replaces a server's publisher with several NATS connections, which count the
// replies without waiting for them. A subject always uses the same connection.
type publisherGroup struct {
	server
	conns    []*nats.Conn
	inboxes  []string
	subjects []string
	noReply  bool  // publish without reply subjects
	window   int64 // if not 0, publish waits while this many replies are outstanding

	sent, accepted, rejected atomic.Int64
}

func (e *env) newPublisherGroup(s streamServer, publishers, subjects int) (*publisherGroup, error) {
	g := &publisherGroup{server: s}
	for range publishers {
		nc, root, err := s.connectPublisher()
		if err != nil {
			return nil, err
		}
		e.onStop(nc.Close)
		inbox := nc.NewInbox() + "."
		if _, err := nc.Subscribe(inbox+"*", g.count); err != nil {
			return nil, err
		}
		g.conns = append(g.conns, nc)
		g.inboxes = append(g.inboxes, inbox)
		for i := len(g.subjects); i < subjects; i++ {
			g.subjects = append(g.subjects, root+"."+conversationOf(i)+".engine")
		}
	}
	return g, nil
}

func (g *publisherGroup) count(m *nats.Msg) {
	if len(m.Data) == 0 || bytes.Contains(m.Data, []byte(`"error"`)) {
		g.rejected.Add(1)
	} else {
		g.accepted.Add(1)
	}
}

func (g *publisherGroup) outstanding() int64 {
	return g.sent.Load() - g.accepted.Load() - g.rejected.Load()
}

func (g *publisherGroup) publish(number int, payload []byte) error {
	if g.window > 0 && g.outstanding() >= g.window {
		if err := g.awaitReplies(context.Background(), g.window-1); err != nil {
			return err
		}
	}
	subject := number % len(g.subjects)
	i := subject % len(g.conns)
	reply := ""
	g.sent.Add(1)
	if g.noReply {
		g.accepted.Add(1)
	} else {
		reply = g.inboxes[i] + strconv.FormatInt(int64(number), 36)
	}
	return g.conns[i].PublishMsg(&nats.Msg{Subject: g.subjects[subject], Reply: reply, Data: payload})
}

// awaitReplies waits until at most the given number of replies is outstanding.
func (g *publisherGroup) awaitReplies(ctx context.Context, outstanding int64) error {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	for g.outstanding() > outstanding {
		if err := sleep(ctx, time.Millisecond); err != nil {
			return fmt.Errorf("%d statuses were not acknowledged: %w", g.outstanding(), err)
		}
	}
	return nil
}

func (g *publisherGroup) flush(ctx context.Context) error {
	return cmp.Or(g.awaitReplies(ctx, 0), require(g.rejected.Load() == 0, "%d statuses were rejected", g.rejected.Load()))
}
