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

// batch is what each that asks would send, in bytes.
const batchBytes = 128 << 10

// pacedReader is a browser that reads when it is told to.
type pacedReader struct {
	t    *testing.T
	out  *sendqueue.Outbox
	conn net.Conn
}

// newPacedReader is for a synctest bubble: the pipe takes nothing until it is read.
func newPacedReader(t *testing.T) pacedReader {
	conn, client := net.Pipe()
	t.Cleanup(func() { client.Close(); synctest.Wait() })
	return pacedReader{t, newOutbox(conn, 1<<20, time.Hour), client}
}

// wait queues bytes.
func (r pacedReader) enqueue(n int) { r.out.Put(bytes.Repeat([]byte("x"), n)) }

func (r pacedReader) read(n int) {
	r.t.Helper()
	if _, err := io.CopyN(io.Discard, r.conn, int64(n)); err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
}

// ask asks for room for each of who; the channel brings those that got it.
func (r pacedReader) requestCapacity(ctx context.Context, senders ...string) <-chan string {
	got := make(chan string, len(senders))
	for _, w := range senders {
		go func() { // ends with the room, the context or the socket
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
			r.t.Fatalf("%q has no room", w)
		}
	}
	select {
	case g := <-got:
		r.t.Fatalf("%q has room already", g)
	default:
	}
}

func TestWaitForCapacityBlocksUntilClientReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPacedReader(t)
		r.expect(r.requestCapacity(t.Context(), "a"), "a") // nothing waits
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

// Who has missed little is served at once, or else has to wait for its turn.
func TestHasCapacityUpToQuarterFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPacedReader(t)
		r.enqueue(256 << 10)
		if !r.out.HasCapacity() {
			t.Error("none with a quarter")
		}
		r.enqueue(1)
		if r.out.HasCapacity() {
			t.Error("some with more than that")
		}
		r.read(256<<10 + 1)
		r.out.Close(nil)
		if r.out.HasCapacity() {
			t.Error("some on a socket that is closed")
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
		again := r.requestCapacity(t.Context(), "a") // has sent its batch: e may, and then a
		r.expect(got, "e")
		r.expect(again)
		time.Sleep(time.Second) // c, d and e send nothing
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
				t.Errorf("got %q, want that the socket is closed", err)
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
		r.out.WaitDrained(t.Context()) // there is nothing
		r.enqueue(100)
		r.enqueue(50)
		drained := func(ctx context.Context) <-chan struct{} {
			done := make(chan struct{})
			go func() { // ends with the queue or the context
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
			t.Error("drained while half waits")
		}
		ctx, cancel := context.WithCancel(t.Context())
		canceled := drained(ctx)
		cancel()
		if !isDone(canceled) {
			t.Error("waits beyond its context")
		}
		r.read(50)
		if !isDone(all) {
			t.Error("all is written, and it waits")
		}
		r.enqueue(10)
		closed := drained(t.Context())
		r.conn.Close()
		if !isDone(closed) {
			t.Error("nothing will be written, and it waits")
		}
	})
}
