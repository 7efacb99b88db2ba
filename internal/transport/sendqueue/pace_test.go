package sendqueue_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

// batchBytes is the size of each sender's batch.
const batchBytes = 128 << 10

// pacedReader is a client that reads only on demand.
type pacedReader struct {
	t    *testing.T
	out  *sendqueue.Outbox
	conn net.Conn
}

// newPacedReader must be called in a synctest bubble. Its pipe accepts nothing until it is
// read.
func newPacedReader(t *testing.T) pacedReader {
	conn, client := net.Pipe()
	t.Cleanup(func() { client.Close(); synctest.Wait() })
	return pacedReader{t, newOutbox(conn, 1<<20, time.Hour), client}
}

// enqueue queues n bytes.
func (r pacedReader) enqueue(n int) { r.out.Put(bytes.Repeat([]byte("x"), n)) }

func (r pacedReader) read(n int) {
	r.t.Helper()
	if _, err := io.CopyN(io.Discard, r.conn, int64(n)); err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
}

// requestCapacity waits for capacity for each sender. The channel receives each sender's name,
// or its error.
func (r pacedReader) requestCapacity(ctx context.Context, senders ...string) <-chan string {
	got := make(chan string, len(senders))
	for _, w := range senders {
		go func() { // exits on capacity, cancellation or close
			if err := r.out.WaitForCapacity(ctx, w, batchBytes); err != nil {
				w = err.Error()
			}
			got <- w
		}()
		synctest.Wait()
	}
	return got
}

func (r pacedReader) expect(got <-chan string, want ...string) {
	r.t.Helper()
	synctest.Wait()
	for _, w := range want {
		select {
		case g := <-got:
			if g != w {
				r.t.Fatalf("got %q, want %q", g, w)
			}
		default:
			r.t.Fatalf("%q is still waiting", w)
		}
	}
	select {
	case g := <-got:
		r.t.Fatalf("%q got capacity too early", g)
	default:
	}
}

func TestWaitForCapacityBlocksUntilClientReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPacedReader(t)
		r.expect(r.requestCapacity(t.Context(), "a"), "a") // the queue is empty
		r.enqueue(256 << 10)
		r.expect(r.requestCapacity(t.Context(), "a"), "a") // a quarter of the queue
		r.enqueue(1)
		got := r.requestCapacity(t.Context(), "a")
		time.Sleep(30 * time.Minute)
		r.expect(got)
		r.read(256 << 10)
		r.expect(got, "a")
	})
}

// HasCapacity lets a short replay be served immediately instead of waiting for its turn.
func TestHasCapacityUpToQuarterFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPacedReader(t)
		r.enqueue(256 << 10)
		if !r.out.HasCapacity() {
			t.Error("no capacity at a quarter full")
		}
		r.enqueue(1)
		if r.out.HasCapacity() {
			t.Error("capacity above a quarter full")
		}
		r.read(256<<10 + 1)
		r.out.Close(nil)
		if r.out.HasCapacity() {
			t.Error("capacity after Close")
		}
	})
}

func TestWaitForCapacityCountsReservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPacedReader(t)
		got := r.requestCapacity(t.Context(), "a", "b", "c", "d", "e")
		r.expect(got, "a", "b", "c")
		r.out.ReleaseReservation("b")
		r.expect(got, "d")
		again := r.requestCapacity(t.Context(), "a") // releases a's reservation; e is next, then a
		r.expect(got, "e")
		r.expect(again)
		time.Sleep(time.Second) // the reservations of c, d and e expire
		r.expect(again, "a")
	})
}

func TestWaitForCapacityFailsOnCloseOrCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPacedReader(t)
		r.enqueue(512 << 10)
		ctx, cancel := context.WithCancel(t.Context())
		got := r.requestCapacity(ctx, "first", "second in line")
		cancel()
		synctest.Wait()
		for range 2 {
			if err := <-got; err != context.Canceled.Error() {
				t.Errorf("got %q, want the context's error", err)
			}
		}
		got = r.requestCapacity(t.Context(), "a", "b")
		r.conn.Close()
		synctest.Wait()
		for range 2 {
			if err := <-got; err != net.ErrClosed.Error() {
				t.Errorf("got %q, want net.ErrClosed", err)
			}
		}
		if err := r.out.WaitForCapacity(t.Context(), "c", batchBytes); !errors.Is(err, net.ErrClosed) {
			t.Errorf("afterwards: %v", err)
		}
	})
}

func TestWaitDrainedBlocksUntilQueueIsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPacedReader(t)
		r.out.WaitDrained(t.Context()) // the queue is empty
		r.enqueue(100)
		r.enqueue(50)
		drained := func(ctx context.Context) <-chan struct{} {
			done := make(chan struct{})
			go func() { // exits when drained or canceled
				r.out.WaitDrained(ctx)
				close(done)
			}()
			synctest.Wait()
			return done
		}
		isDone := func(done <-chan struct{}) bool {
			synctest.Wait()
			select {
			case <-done:
				return true
			default:
				return false
			}
		}
		all := drained(t.Context())
		r.read(100)
		if isDone(all) {
			t.Error("returned while data is queued")
		}
		ctx, cancel := context.WithCancel(t.Context())
		canceled := drained(ctx)
		cancel()
		if !isDone(canceled) {
			t.Error("still waiting after cancellation")
		}
		r.read(50)
		if !isDone(all) {
			t.Error("still waiting after everything was written")
		}
		r.enqueue(10)
		closed := drained(t.Context())
		r.conn.Close()
		if !isDone(closed) {
			t.Error("still waiting after the socket closed")
		}
	})
}
