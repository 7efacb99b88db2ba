package fanout_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// textCollector has asked for text=live. Its conversation has one open run, whose get waits for replies.
type textCollector struct {
	*collector
	replies chan error
}

func newTextCollector() textCollector { return textCollector{newCollector(), make(chan error)} }

func (c textCollector) LiveText() (livetext.Option, livetext.Source) { return livetext.Text, c }
func (textCollector) Wants(*fanout.Message) bool                     { return true }
func (textCollector) Filter() fanout.Filter                          { return fanout.Filter{} }
func (textCollector) Scope() *runscope.Scope                         { return nil }
func (textCollector) Skip(*fanout.Message)                           {}
func (textCollector) Ready(ctx context.Context) error                { return ctx.Err() }
func (textCollector) HasRoom() bool                                  { return true }
func (textCollector) User() status.UserID                            { return "alice" }
func (textCollector) ShowsRuns(status.ConversationID) bool           { return true }

func (c textCollector) DeliverBatch(batch *fanout.Batch, s *fanout.Subscription) {
	for _, m := range batch.Messages {
		c.Deliver(m, s)
	}
}

func (textCollector) List(context.Context, status.ConversationID, livetext.Selection) ([]status.Run, bool, error) {
	return []status.Run{{ID: "r"}}, false, nil
}

func (c textCollector) Get(ctx context.Context, _ status.ConversationID, id string, _ bool) (status.Run, error) {
	select {
	case err := <-c.replies:
		return status.Run{ID: id, Parts: map[string]string{"answer": "Hello"}}, err
	case <-ctx.Done():
		return status.Run{}, ctx.Err()
	}
}

func TestStatusesWaitForALoadAndNoneIsLost(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string]fanout.Options{
		"from the buffer": {},
		"from the stream": {MaxHeld: 4, TailBytes: -1},
	} {
		t.Run(name, func(t *testing.T) {
			const total = 30
			r := newFixture(t, opts)
			page, other := newTextCollector(), newCollector()
			s := r.subscribe("status.c1.*", "", page)
			r.subscribe("status.c1.*", "", other)
			for range total {
				r.store("c1", "engine", "hi")
			}
			other.wantUpTo(t, total)
			page.replies <- errors.New("there is no leader")
			if p, isKnown := s.Place(); isKnown || p.Highest() > 0 {
				t.Errorf("during the first load, the position is %+v, %t", p, isKnown)
			}
			page.replies <- nil
			for i, seq := range page.waitFor(t, total+1) {
				if seq != uint64(i) { // the loaded text has no sequence
					t.Fatalf("message %d has the sequence %d", i, seq)
				}
			}
			testkit.Eventually(t, "the subscription is live, with a position", func() bool {
				p, isKnown := s.Place()
				return s.Live() && isKnown && p.Highest() == total
			})
		})
	}
}

func TestLoadThatKeepsFailingEndsTheSubscription(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Patience: time.Millisecond, RepairAttempts: 2})
	page := newTextCollector()
	s := r.subscribe("status.c1.*", "", page)
	r.store("c1", "engine", "hi")
	for range 2 {
		page.replies <- errors.New("there is no leader")
	}
	page.wait(t, "the end", func(c *collector) bool { return len(c.ended) > 0 })
	if p, _ := s.Place(); !s.Unread() || p.Highest() > 0 {
		t.Errorf("the client would not resume before its status: %+v", p)
	}
}
