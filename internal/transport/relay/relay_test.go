package relay_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

func TestEachPartResetsRequestTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 30 * time.Second
		r := newFakeRequester(timeout)
		reply := r.Request()
		part := &nats.Msg{Subject: reply, Header: nats.Header{status.HeaderSequence: {"1"}}}
		last := &nats.Msg{Subject: reply}
		for range 8 {
			time.Sleep(timeout - 1)
			r.Reply(part)
		}
		if r.Parts != 8 || r.Pending() != 1 {
			t.Fatalf("got %d of 8 parts, %d requests pending", r.Parts, r.Pending())
		}
		time.Sleep(timeout)
		synctest.Wait()
		r.Reply(part)
		r.Reply(last)
		if r.Parts != 8 || r.Ends != 0 || r.Timeouts != 1 || r.Pending() != 0 {
			t.Fatalf("after the timeout: %+v", r)
		}

		last.Subject = r.Request()
		time.Sleep(timeout - 1)
		r.Reply(last)
		time.Sleep(timeout)
		synctest.Wait()
		if r.Ends != 1 || r.Timeouts != 1 {
			t.Fatalf("in time: %+v", r)
		}
	})
}

// fakeRequester is a connection with its own relay. It counts the outcomes of its requests.
type fakeRequester struct {
	relay *relay.Relay
	out   sendqueue.Outbox

	Parts, Ends, Timeouts int
	pending               atomic.Int64
}

func newFakeRequester(timeout time.Duration) *fakeRequester {
	return &fakeRequester{relay: relay.NewWithoutConn(timeout)}
}

func (a *fakeRequester) Request() (reply string)                           { return a.relay.Register(a, a) }
func (a *fakeRequester) Reply(m *nats.Msg)                                 { a.relay.HandleReply(m) }
func (a *fakeRequester) Pending() int                                      { return int(a.pending.Load()) }
func (a *fakeRequester) Outbox() *sendqueue.Outbox                         { return &a.out }
func (a *fakeRequester) Context() context.Context                          { return context.Background() }
func (a *fakeRequester) AddPendingRequests(_ status.ConversationID, n int) { a.pending.Add(int64(n)) }

func (a *fakeRequester) OnPart(nats.Header, []byte) { a.Parts++ }
func (a *fakeRequester) OnLast(nats.Header, []byte) { a.Ends++ }
func (a *fakeRequester) OnTimeout()                 { a.Timeouts++ }
