package history_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// stalledStream collects read requests, and leaves it to the test to reply.
type stalledStream struct {
	nc       *nats.Conn
	server   *server.Server
	requests chan *nats.Msg
}

func startStalledStream(t *testing.T) stalledStream {
	t.Helper()
	h := stalledStream{requests: make(chan *nats.Msg, 1000)}
	h.nc, h.server = startServerWith(t, false)
	sub, err := h.nc.ChanSubscribe("$JS.API.DIRECT.GET.STATUS", h.requests)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sub.Unsubscribe() })
	if err := h.nc.FlushTimeout(testkit.WaitLimit); err != nil { // requests may come from other connections
		t.Fatal(err)
	}
	return h
}

func replyEmpty(t *testing.T, m *nats.Msg) {
	t.Helper()
	if err := m.RespondMsg(&nats.Msg{Header: nats.Header{"Status": {"404"}, "Description": {"No Results"}}}); err != nil {
		t.Fatal(err)
	}
}

func TestConcurrentBatchesAreLimitedToOnePerConnection(t *testing.T) {
	t.Parallel()
	h := startStalledStream(t)
	second := connectTo(t, h.server)
	r := history.NewReader(h.nc, second)
	const readers = 10
	ended, left := make(chan error, readers), readers
	for range readers {
		go func() { // exits when the test replies
			_, err := r.Batch(t.Context(), "status.c1.*", 0, 9)
			ended <- err
		}()
	}
	nextRequest := func() *nats.Msg {
		for {
			select {
			case m := <-h.requests:
				return m
			case err := <-ended:
				left--
				if err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	for range readers / 2 {
		one, two := nextRequest(), nextRequest()
		select {
		case <-h.requests:
			t.Fatal("three batches at once over two connections")
		case <-time.After(5 * time.Millisecond): // no third request may arrive
		}
		replyEmpty(t, one)
		replyEmpty(t, two)
	}
	for range left {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}

func TestSmallReadsDoNotWaitForBatches(t *testing.T) {
	t.Parallel()
	h := startStalledStream(t)
	r := history.NewReader(h.nc)
	batch := make(chan error, 1)
	go func() { // exits when the test replies
		_, err := r.Batch(t.Context(), "status.c1.*", 0, 9)
		batch <- err
	}()
	first := <-h.requests
	ctx, cancel := context.WithCancel(t.Context())
	small := make(chan error, 1)
	go func() { // exits when ctx is canceled
		_, _, err := r.LastSequences(ctx, "status.c1.*")
		small <- err
	}()
	<-h.requests
	cancel()
	if err := <-small; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	replyEmpty(t, first)
	if err := <-batch; err != nil {
		t.Error(err)
	}
}

func TestPoolWaitRespectsContext(t *testing.T) {
	t.Parallel()
	h := startStalledStream(t)
	r := history.NewReader(h.nc)
	batch := make(chan error, 1)
	go func() { // exits when the test replies
		_, err := r.Batch(t.Context(), "status.c1.*", 0, 9)
		batch <- err
	}()
	first := <-h.requests
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := r.Batch(ctx, "status.c1.*", 0, 9); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("err = %v, want the context's", err)
	}
	replyEmpty(t, first)
	if err := <-batch; err != nil {
		t.Error(err)
	}
}
