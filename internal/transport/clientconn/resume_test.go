package clientconn_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

const (
	tab   = "7c9e6679-7425-40de-944b-e07fc1f90ae7"
	other = "550e8400-e29b-41d4-a716-446655440000"
)

func TestWhatAPongHasConfirmedDoesNotComeAgain(t *testing.T) {
	r := newRig(t)
	r.member("alice", "c1")
	s := r.named("alice", tab)
	s.hearing("status.c1.*", "1")
	r.store("c1", "engine", "a")
	s.hears("MSG 1 a")
	testkit.Eventually(t, "it is asked for a receipt", func() bool { return s.pings() == 1 })
	if !s.Receipted() {
		t.Error("the receipt was not asked for")
	}
	r.store("c1", "tool", "b")
	s.hears("MSG 1 a", "MSG 1 b")
	testkit.Eventually(t, "it is asked again", func() bool { return s.pings() == 2 })
	s.hangUp()
	r.store("c1", "engine", "c")

	another := r.named("alice", other)
	another.hearing("status.c1.*", "1")
	foreign := r.in("alice")
	foreign.hearing("status.c1.*", "1")
	s = r.named("alice", tab)
	s.hearing("status.c1.*", "9")
	s.hears("MSG 9 b", "MSG 9 c")
	r.store("c1", "engine", "d")
	s.hears("MSG 9 b", "MSG 9 c", "MSG 9 d")
	another.hears("MSG 1 d")
	foreign.hears("MSG 1 d")
	if n := r.hub.Stats().Resumed; n != 1 {
		t.Errorf("%d subscriptions went on", n)
	}
	if foreign.pings() != 0 {
		t.Error("one without a name was asked")
	}
}

// A tab that moved from node to node got the same again on each, and more every time.
func TestWhatATabHasMissedIsConfirmedAtOnce(t *testing.T) {
	for name, takes := range map[string]time.Duration{"read at once": 0, "read slowly": 300 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, func(o *clientconn.Options, _ *clientconn.Deps) { o.ReceiptInterval = time.Hour })
			r.set(func() { r.replayTakes = takes })
			r.member("alice", "c1")
			s := r.named("alice", tab)
			s.hearing("status.c1.*", "1")
			s.hangUp()
			r.store("c1", "engine", "a")
			s = r.named("alice", tab)
			s.hearing("status.c1.*", "1")
			s.hears("MSG 1 a")
			testkit.Eventually(t, "it is asked for a receipt", func() bool { return s.pings() == 1 })
			s.Receipted()
			s.hangUp()
			r.store("c1", "engine", "b")
			s = r.named("alice", tab)
			s.hearing("status.c1.*", "1")
			s.hears("MSG 1 b")
		})
	}
}

// The tabs of a user who came from a node that had ended were too many changes for the next
// one: what was refused stayed silent, as nobody sends a SUB again.
func TestWhatATabHadOnAnotherNodeIsNoChangeOnThisOne(t *testing.T) {
	r := newRig(t, limited(func(o *limit.Options) { o.SubscriptionChanges.Value = 1 }))
	elsewhere := r.marks.Open(checkpoint.Key{User: "alice", Name: tab})
	had := map[string]checkpoint.Mark{}
	for i := range 4 {
		c := fmt.Sprint("c", i)
		r.member("alice", c)
		had["status."+c+".engine"] = checkpoint.Mark{Subscriptions: 1}
	}
	elsewhere.Set(had)
	elsewhere.Close()
	s := r.named("alice", tab)
	for i := range 4 {
		s.hearing(fmt.Sprintf("status.c%d.engine", i), fmt.Sprint(i))
	}
}

func TestWithoutADeliveryNobodyIsAsked(t *testing.T) {
	r := newRig(t)
	r.member("alice", "c1")
	idle, busy := r.named("alice", tab), r.named("alice", other)
	idle.hearing("status.c1.tool", "1")
	busy.hearing("status.c1.engine", "1")
	if idle.Receipted() {
		t.Error("a PONG that nobody asked for is a receipt")
	}
	for i := range 3 { // so often are both looked at
		r.store("c1", "engine", "x")
		testkit.Eventually(t, "the other one is asked", func() bool { return busy.pings() == i+1 })
		if i < 2 && !busy.Receipted() {
			t.Error("no receipt was asked for")
		}
	}
	if n := idle.pings(); n != 0 {
		t.Errorf("one that got nothing was asked %d times", n)
	}
	// While one is unanswered there is no other.
	r.store("c1", "engine", "y")
	busy.hears("MSG 1 x", "MSG 1 x", "MSG 1 x", "MSG 1 y")
	idle.hearing("status.c1.info", "2")
	for i := range 2 { // so often is the other one looked at meanwhile
		r.store("c1", "info", "z")
		testkit.Eventually(t, "this one is asked now", func() bool { return idle.pings() == i+1 })
		idle.Receipted()
	}
	if n := busy.pings(); n != 3 {
		t.Errorf("the other one has been asked %d times, and has not answered the third", n)
	}
	if !busy.Receipted() || busy.Receipted() {
		t.Error("one PING has not one receipt")
	}
}

func TestAnUnsubscribedSubjectBeginsAnew(t *testing.T) {
	r := newRig(t)
	r.member("alice", "c1")
	s := r.named("alice", tab)
	s.hearing("status.c1.*", "1")
	s.Unsubscribe(s.Sub("1"), 0)
	s.hangUp()
	r.store("c1", "engine", "a")
	s = r.named("alice", tab)
	s.hearing("status.c1.*", "1")
	r.store("c1", "engine", "b")
	s.hears("MSG 1 b")
	if n := r.hub.Stats().Resumed; n != 0 {
		t.Errorf("%d subscriptions went on", n)
	}
}

func TestWhereItWillGoOnIsKnownAtTheLogin(t *testing.T) {
	r := newRig(t)
	r.member("alice", "c1", "c2")
	s := r.named("alice", tab)
	s.hearing("status.c1.*", "1")
	s.hearing("presence.c2", "2")
	s.hangUp()
	s = r.named("alice", tab)
	if likely := s.LikelyConversations("alice"); len(likely) != 1 || likely[0] != "c1" {
		t.Errorf("alice goes on in %v", likely)
	}
	if likely := s.LikelyConversations("bob"); likely != nil {
		t.Errorf("bob goes on in %v", likely)
	}
	if likely := r.in("alice").LikelyConversations("alice"); likely != nil {
		t.Errorf("without a name it goes on in %v", likely)
	}
}

func TestWithoutMarksNoConnectionIsResumable(t *testing.T) {
	r := newRig(t, func(_ *clientconn.Options, d *clientconn.Deps) { d.Marks = nil })
	r.member("alice", "c1")
	s := r.named("alice", tab)
	s.hearing("status.c1.*", "1")
	s.Heard()
	if s.LikelyConversations("alice") != nil || s.Receipted() {
		t.Error("it is resumable")
	}
	r.store("c1", "engine", "a")
	s.hears("MSG 1 a")
	s.hangUp()
}

func TestAGapIsToldWithTheNextMessageThatTheBrowserMayHave(t *testing.T) {
	var sub clientconn.Subscription
	denied := &fanout.Message{Subject: "status.c1.secret", Header: []byte(status.HeaderTruncated + ": 7\r\n")}
	plain := &fanout.Message{Subject: "status.c1.tool", Header: []byte("A: b\r\n"), Data: []byte("x"), Sequence: 9}
	if sub.HasGap() || sub.TellGap(plain) != plain {
		t.Error("it tells a gap that there is not")
	}
	sub.KeepGap(plain)
	if sub.HasGap() {
		t.Error("a message without a gap has left one")
	}
	sub.KeepGap(denied)
	if !sub.HasGap() {
		t.Fatal("the gap is forgotten")
	}
	told := sub.TellGap(plain)
	if clientconn.GapBefore(told) != "7" || told.Subject != plain.Subject || string(told.Data) != "x" || told.Sequence != 9 || told.Header.Get("A") != "b" {
		t.Errorf("it is told as %+v", told)
	}
	if clientconn.GapBefore(plain) != "" {
		t.Error("the message of all the others was changed")
	}
	if sub.HasGap() || sub.TellGap(plain) != plain {
		t.Error("it is told twice")
	}
	sub.KeepGap(denied)
	later := &fanout.Message{Header: []byte(status.HeaderTruncated + ": 9\r\n")}
	if sub.TellGap(later) != later || sub.HasGap() {
		t.Error("a later gap does not stand for the earlier one")
	}
}
