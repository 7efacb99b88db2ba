//go:build integration

package history_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/history"
)

// fakeCluster replies to the nth read, counting from 1, after delay(n). A zero delay means no
// reply.
type fakeCluster struct {
	requests atomic.Int32
	delay    func(n int32) time.Duration
}

func (s *fakeCluster) serve(t *testing.T, nc *nats.Conn) {
	t.Helper()
	for _, subject := range []string{"$JS.API.DIRECT.GET.STATUS", "$JS.API.STREAM.INFO.STATUS"} {
		sub, err := nc.Subscribe(subject, func(m *nats.Msg) {
			wait := s.delay(s.requests.Add(1))
			if wait == 0 {
				return
			}
			time.AfterFunc(wait, func() {
				if subject == "$JS.API.STREAM.INFO.STATUS" {
					m.Respond([]byte(`{"config":{},"state":{"messages":1,"first_seq":1,"last_seq":1}}`))
					return
				}
				m.RespondMsg(&nats.Msg{Header: nats.Header{"Status": {"404"}, "Description": {"Message Not Found"}}})
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { sub.Unsubscribe() })
	}
}

func TestUnansweredReadIsHedged(t *testing.T) {
	t.Parallel()
	for name, read := range map[string]func(*history.Reader) error{
		"a batch":   func(r *history.Reader) error { _, err := r.Range(t.Context(), 1); return err },
		"the state": func(r *history.Reader) error { _, err := r.State(t.Context()); return err },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nc, _ := startServerInCluster(t, false, "c")
			s := &fakeCluster{delay: func(n int32) time.Duration {
				if n == 1 {
					return 0
				}
				return time.Millisecond
			}}
			s.serve(t, nc)
			start := time.Now()
			if err := read(history.NewReader(nc)); err != nil {
				t.Fatalf("after %v: %v", time.Since(start), err)
			}
			// Without a second request, the read fails at history.DefaultTimeout.
			if n := s.requests.Load(); n < 2 {
				t.Errorf("sent %d requests, want at least 2", n)
			}
		})
	}
}

func TestSlowReadIsNotHedged(t *testing.T) {
	t.Parallel()
	const busy = 16 // earlier slow replies, which raise the average latency
	for _, c := range []struct{ name, cluster string }{{"on a busy machine", "c"}, {"on a standalone server", ""}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			nc, _ := startServerInCluster(t, false, c.cluster)
			s := &fakeCluster{delay: func(n int32) time.Duration {
				if n <= busy {
					return 450 * time.Millisecond
				}
				return time.Second
			}}
			s.serve(t, nc)
			r := history.NewReader(nc)
			var reads sync.WaitGroup
			for range busy {
				reads.Go(func() {
					if _, err := r.State(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			reads.Wait()
			before := s.requests.Load() // may exceed busy on a very slow machine
			if _, err := r.State(t.Context()); err != nil {
				t.Error(err)
			}
			if n := s.requests.Load() - before; n != 1 {
				t.Errorf("asked %d times", n)
			}
		})
	}
}
