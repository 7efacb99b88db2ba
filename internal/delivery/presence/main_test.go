package presence_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func startEngine(t *testing.T) (*engine.Engine, *keys.Set) {
	t.Helper()
	opts := enginetest.Options(t)
	return enginetest.Start(t, opts), opts.Keys
}

func connect(t *testing.T, e *engine.Engine, component natsconf.Component) *nats.Conn {
	t.Helper()
	return enginetest.Connect(t, e, component, nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		t.Errorf("%s connection: %v", component, err)
	}))
}

func startTracker(t *testing.T, nc *nats.Conn, opts presence.Options) *presence.Tracker {
	t.Helper()
	opts.ConfirmAfter = time.Hour // the repeated list would hide a lost update
	p, err := presence.New(nc, opts)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, p.Stop) })
	return p
}

func stop(t *testing.T, stop func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	defer cancel()
	if err := stop(ctx); err != nil {
		t.Error(err)
	}
}

// bus is an in-memory replacement for core NATS, for tests with a fake clock.
type bus struct {
	mu          sync.Mutex // guards the fields below
	published   []publishedMsg
	subscribers map[chan *nats.Msg]string
}

type publishedMsg struct {
	at      time.Time
	subject string
	data    []byte
}

func (b *bus) Listen(subject string) (<-chan *nats.Msg, func() error, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	in := make(chan *nats.Msg, 1000)
	if b.subscribers == nil {
		b.subscribers = map[chan *nats.Msg]string{}
	}
	b.subscribers[in] = strings.TrimSuffix(subject, "*")
	return in, func() error {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.subscribers, in)
		return nil
	}, nil
}

func (b *bus) Publish(m *nats.Msg) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.published = append(b.published, publishedMsg{time.Now(), m.Subject, m.Data})
	for in, prefix := range b.subscribers {
		if strings.HasPrefix(m.Subject, prefix) {
			in <- m
		}
	}
	return nil
}

func (b *bus) Flush(context.Context) error { return nil }

// announcements returns and removes the announcements published for a conversation.
func (b *bus) announcements(t *testing.T, c string) (all []presence.Announcement) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	var rest []publishedMsg
	for _, h := range b.published {
		if h.subject != "presence."+c {
			rest = append(rest, h)
			continue
		}
		var a presence.Announcement
		if err := json.Unmarshal(h.data, &a); err != nil {
			t.Fatal(err)
		}
		all = append(all, a)
	}
	b.published = rest
	return all
}
