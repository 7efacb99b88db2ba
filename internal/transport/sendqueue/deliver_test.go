package sendqueue_test

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

const (
	queueLimit = 1000
	half       = queueLimit / 2
)

// countingOwner is an Owner that counts its notifications.
type countingOwner struct{ overflows, dropped int }

func (c *countingOwner) OnOverflow() { c.overflows++ }
func (c *countingOwner) OnDrop()     { c.dropped++ }

// pipeOutbox is an outbox on a pipe, which accepts nothing until it is read. All written data
// therefore counts as queued.
type pipeOutbox struct {
	sendqueue.Outbox
	owner countingOwner
	conn  net.Conn
}

// withPipeOutbox runs test with a new pipeOutbox in a synctest bubble.
func withPipeOutbox(t *testing.T, test func(t *testing.T, b *pipeOutbox)) {
	synctest.Test(t, func(t *testing.T) {
		conn, client := net.Pipe()
		b := &pipeOutbox{conn: client}
		b.Init(conn, sendqueue.Limits{MaxBytes: queueLimit, WriteTimeout: time.Hour}, &b.owner)
		test(t, b)
		client.Close()
		conn.Close()
	})
}

// fill queues n bytes.
func (b *pipeOutbox) fill(n int) {
	b.Put(make([]byte, n))
	synctest.Wait()
}

// drain reads everything that is currently queued.
func (b *pipeOutbox) drain(t *testing.T) string {
	t.Helper()
	n := b.Backlog()
	got := make([]byte, n)
	if _, err := io.ReadFull(b.conn, got); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return string(got)
}

func TestDeliverStopsAtMessageLimit(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		var two, all sendqueue.Tally
		if b.SetMaxMessages(&two, 2) {
			t.Error("limit reached before any delivery")
		}
		for i, last := range []bool{false, true, false} {
			if got := b.Deliver(&two, []byte{'a' + byte(i)}, false); got != last {
				t.Errorf("message %d is the last: %v", i, got)
			}
			if b.Deliver(&all, []byte{'x'}, false) {
				t.Error("a subscription without a limit ended")
			}
		}
		b.End(&all)
		if b.Deliver(&all, []byte("y"), false) {
			t.Error("Deliver returned true for an ended subscription")
		}
		if taken, _ := b.Offer(&all, []byte("y"), false); taken {
			t.Error("an ended subscription accepted an offer")
		}
		if got, want := b.drain(t), "axbxx"; got != want {
			t.Errorf("written: %q, want %q", got, want)
		}
		if n, maxMessages := b.Counts(&two); n != 2 || maxMessages != 2 {
			t.Errorf("counted %d of %d", n, maxMessages)
		}
		if n, maxMessages := b.Counts(&all); n != 3 || maxMessages != 0 {
			t.Errorf("counted %d of %d", n, maxMessages)
		}
	})
}

func TestSetMaxMessagesReportsLimitAlreadyReached(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		var tally sendqueue.Tally
		for range 3 {
			b.Deliver(&tally, []byte("m"), false)
		}
		for maxMessages, reached := range map[int]bool{2: true, 3: true, 4: false} {
			if got := b.SetMaxMessages(&tally, maxMessages); got != reached {
				t.Errorf("%d of 3: %v", maxMessages, got)
			}
		}
	})
}

func TestOfferDeclinesWhenEndedCongestedOrClosed(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		var tally sendqueue.Tally
		b.SetMaxMessages(&tally, 2)
		for i, want := range []struct{ taken, last bool }{{true, false}, {true, true}, {false, false}} {
			if taken, last := b.Offer(&tally, []byte("m"), false); taken != want.taken || last != want.last {
				t.Errorf("offer %d: taken %v, last %v", i, taken, last)
			}
		}
		var other sendqueue.Tally
		b.fill(half + 1 - b.Backlog())
		if taken, _ := b.Offer(&other, []byte("m"), true); taken {
			t.Error("accepted low priority while more than half full")
		}
		if taken, _ := b.Offer(&other, []byte("m"), false); !taken {
			t.Error("declined normal priority while more than half full")
		}
		b.Close(nil)
		if taken, _ := b.Offer(&other, []byte("m"), false); taken {
			t.Error("accepted an offer after Close")
		}
	})
}

func TestLowPriorityIsDroppedAboveHalfFull(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		var tally sendqueue.Tally
		b.fill(half)
		b.Deliver(&tally, []byte("l"), true) // exactly half full is not congested
		b.Deliver(&tally, []byte("m"), true)
		b.Deliver(&tally, []byte("n"), false)
		if n, _ := b.Counts(&tally); n != 2 || b.owner.dropped != 1 || b.owner.overflows != 0 {
			t.Errorf("%d delivered, owner saw %+v", n, b.owner)
		}
		if got := b.drain(t)[half:]; got != "ln" {
			t.Errorf("written: %q", got)
		}
	})
}

func TestOverflowClosesOutbox(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		b.fill(queueLimit)
		if b.owner.overflows != 0 {
			t.Fatal("overflowed at exactly the limit")
		}
		b.Put([]byte("x"))
		b.Put([]byte("x"))
		if b.owner.overflows != 1 || b.Backlog() != queueLimit {
			t.Errorf("reported %+v, %d wait", b.owner, b.Backlog())
		}
		var tally sendqueue.Tally
		b.Deliver(&tally, []byte("y"), false)
		if b.owner.overflows != 1 {
			t.Errorf("reported %+v", b.owner)
		}
	})
}

func TestDeliverBatchIsAllOrNothing(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		var tally sendqueue.Tally
		if !b.DeliverBatch(&tally, 3, []byte("abc")) {
			t.Error("not written")
		}
		if n, _ := b.Counts(&tally); n != 3 {
			t.Errorf("%d are counted", n)
		}
		var limited, ended sendqueue.Tally
		b.SetMaxMessages(&limited, 1)
		if b.DeliverBatch(&limited, 2, []byte("no")) {
			t.Error("batch was accepted despite a message limit")
		}
		b.End(&ended)
		if !b.DeliverBatch(&ended, 2, []byte("no")) {
			t.Error("DeliverBatch returned false for an ended subscription")
		}
		b.fill(half + 1 - b.Backlog())
		if b.DeliverBatch(&tally, 2, []byte("no")) {
			t.Error("batch was accepted while more than half full")
		}
		if got := b.drain(t); len(got) != half+1 || got[:3] != "abc" {
			t.Errorf("written: %d bytes, %q", len(got), got[:3])
		}
	})
}

func TestOnceUnackedReportsNextDelivery(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		var tally sendqueue.Tally
		for name, set := range map[string]func(){
			"Deliver":      func() { b.Deliver(&tally, []byte("m"), false) },
			"DeliverBatch": func() { b.DeliverBatch(&tally, 2, []byte("mm")) },
			"SetUnacked":   b.SetUnacked,
		} {
			calls := 0
			b.TakeUnacked()
			b.OnceUnacked(func() { calls++ })
			set()
			b.TakeUnacked()
			set()
			if calls != 1 {
				t.Errorf("%s: %d calls", name, calls)
			}
			b.OnceUnacked(func() { calls++ })
			if calls != 2 {
				t.Errorf("%s: no call although the flag is set", name)
			}
			b.TakeUnacked()
			b.OnceUnacked(func() { t.Errorf("%s: called after it was canceled", name) })
			b.OnceUnacked(nil)
			set()
		}
	})
}

func TestUnackedFlagTracksDeliveries(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		var tally sendqueue.Tally
		b.Put([]byte("PONG"))
		if b.HasUnacked() || b.TakeUnacked() {
			t.Error("Put set the unacked flag")
		}
		b.Deliver(&tally, []byte("m"), false)
		if !b.HasUnacked() || !b.TakeUnacked() || b.HasUnacked() || b.TakeUnacked() {
			t.Error("want the flag set by Deliver and cleared by TakeUnacked")
		}
		b.SetUnacked()
		if !b.TakeUnacked() {
			t.Error("SetUnacked did not set the flag")
		}
		b.DeliverBatch(&tally, 2, []byte("mm"))
		if !b.TakeUnacked() {
			t.Error("DeliverBatch did not set the flag")
		}
		b.End(&tally)
		b.Deliver(&tally, []byte("m"), false)
		if b.TakeUnacked() {
			t.Error("the flag is set although nothing was delivered")
		}
	})
}

func TestBeginWritesBeforeHeldData(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		b.Hold()
		b.Put([]byte("second "))
		synctest.Wait()
		if !b.Begin([]byte("first ")) {
			t.Fatal("not begun")
		}
		if b.Begin([]byte("again")) {
			t.Error("begun twice")
		}
		if !b.Seal() {
			t.Error("Seal returned false after Begin")
		}
		synctest.Wait()
		finished := b.Close([]byte("last"))
		if got, want := b.drain(t), "first second last"; got != want {
			t.Errorf("written: %q, want %q", got, want)
		}
		<-finished
		<-b.Finished()
	})
}

func TestSealedOutboxWritesOnlyCloseBytes(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		b.Hold()
		b.Put([]byte("never"))
		if b.Seal() {
			t.Error("Seal returned true before Begin")
		}
		if b.Begin([]byte("never")) {
			t.Error("begun although sealed")
		}
		finished := b.Close([]byte("last"))
		synctest.Wait()
		if got := b.drain(t); got != "last" {
			t.Errorf("written: %q", got)
		}
		<-finished
	})
}

func TestBeginFailsWhenClosedOrNotHeld(t *testing.T) {
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) {
		b.Hold()
		<-b.Close(nil)
		if b.Begin([]byte("never")) {
			t.Error("begun although closed")
		}
		b.Put([]byte("never"))
		if n := b.Backlog(); n != 0 {
			t.Errorf("%d bytes are queued", n)
		}
	})
	withPipeOutbox(t, func(t *testing.T, b *pipeOutbox) { // without Hold
		if b.Begin([]byte("never")) {
			t.Error("begun although it was not held")
		}
	})
}

// Data that an OS socket accepts is not queued.
func TestWritableSocketBypassesQueue(t *testing.T) {
	conn, client := tcpPair(t)
	out := newOutbox(conn, 64<<20, time.Minute)
	out.Put([]byte("a"))
	if n := out.Backlog(); n != 0 {
		t.Errorf("%d bytes are queued", n)
	}
	// Data beyond what the kernel accepts is queued in order.
	large := bytes.Repeat([]byte("b"), 32<<20)
	out.Put(large)
	if n := out.Backlog(); n == 0 || n >= len(large) {
		t.Errorf("%d of %d bytes are queued", n, len(large))
	}
	out.Put([]byte("c"))
	if got := closeAndReadAll(t, out, conn, client, "d"); len(got) != len(large)+3 || got[0] != 'a' || !bytes.Equal(got[1:len(got)-2], large) || string(got[len(got)-2:]) != "cd" {
		t.Errorf("%d bytes, the first %q, the last %q", len(got), got[:1], got[len(got)-2:])
	}
}

func TestResetSocketFinishesOutbox(t *testing.T) {
	conn, client := tcpPair(t)
	out := newOutbox(conn, 1<<20, time.Minute)
	testkit.Must(t, client.(*net.TCPConn).SetLinger(0))
	testkit.Must(t, client.Close()) // causes a TCP reset
	testkit.Eventually(t, "the outbox notices the reset", func() bool {
		out.Put([]byte("x"))
		select {
		case <-out.Finished():
			return true
		default:
			return false
		}
	})
	if n := out.Backlog(); n != 0 {
		t.Errorf("%d bytes are queued", n)
	}
}

func tcpPair(t testing.TB) (conn, client net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	defer listener.Close()
	client, err = net.Dial("tcp", listener.Addr().String())
	testkit.Must(t, err)
	conn, err = listener.Accept()
	testkit.Must(t, err)
	t.Cleanup(func() { conn.Close(); client.Close() })
	return conn, client
}

// closeAndReadAll closes the outbox with the given final bytes, and returns everything the
// client receives.
func closeAndReadAll(t *testing.T, out *sendqueue.Outbox, conn, client net.Conn, last string) []byte {
	t.Helper()
	finished := out.Close([]byte(last))
	all := make(chan []byte, 1)
	go func() { // exits when the connection closes
		got, _ := io.ReadAll(client)
		all <- got
	}()
	<-finished
	testkit.Must(t, conn.Close())
	return <-all
}
