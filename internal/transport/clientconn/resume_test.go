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
	tabName      = "7c9e6679-7425-40de-944b-e07fc1f90ae7"
	otherTabName = "550e8400-e29b-41d4-a716-446655440000"
)

func TestAckedStatusesAreNotReplayed(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.loginNamed("alice", tabName)
	s.mustSubscribe("status.c1.*", "1")
	r.store("c1", "engine", "a")
	s.expectLines("MSG 1 a")
	testkit.Eventually(t, "an ack is requested", func() bool { return s.pings() == 1 })
	if !s.HandleAck() {
		t.Error("no ack was pending")
	}
	r.store("c1", "tool", "b")
	s.expectLines("MSG 1 a", "MSG 1 b")
	testkit.Eventually(t, "a second ack is requested", func() bool { return s.pings() == 2 })
	s.disconnect()
	r.store("c1", "engine", "c")

	another := r.loginNamed("alice", otherTabName)
	another.mustSubscribe("status.c1.*", "1")
	foreign := r.login("alice")
	foreign.mustSubscribe("status.c1.*", "1")
	s = r.loginNamed("alice", tabName)
	s.mustSubscribe("status.c1.*", "9")
	s.expectLines("MSG 9 b", "MSG 9 c")
	r.store("c1", "engine", "d")
	s.expectLines("MSG 9 b", "MSG 9 c", "MSG 9 d")
	another.expectLines("MSG 1 d")
	foreign.expectLines("MSG 1 d")
	if n := r.hub.Stats().Resumed; n != 1 {
		t.Errorf("%d subscriptions were resumed", n)
	}
	if foreign.pings() != 0 {
		t.Error("an unnamed client got a PING")
	}
}

// Without an early acknowledgement, a client that moves from node to node would get a growing
// replay on each.
func TestAckIsRequestedRightAfterReplay(t *testing.T) {
	for name, delay := range map[string]time.Duration{"fast replay": 0, "read slowly": 300 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, func(o *clientconn.Options, _ *clientconn.Deps) { o.AckInterval = time.Hour })
			r.set(func() { r.replayDelay = delay })
			r.addMember("alice", "c1")
			s := r.loginNamed("alice", tabName)
			s.mustSubscribe("status.c1.*", "1")
			s.disconnect()
			r.store("c1", "engine", "a")
			s = r.loginNamed("alice", tabName)
			s.mustSubscribe("status.c1.*", "1")
			s.expectLines("MSG 1 a")
			testkit.Eventually(t, "an ack is requested", func() bool { return s.pings() == 1 })
			s.HandleAck()
			s.disconnect()
			r.store("c1", "engine", "b")
			s = r.loginNamed("alice", tabName)
			s.mustSubscribe("status.c1.*", "1")
			s.expectLines("MSG 1 b")
		})
	}
}

// Clients that move from a failed node must not exceed the new node's change limit. A refused
// subscription would stay silent, because clients do not resend a SUB.
func TestResumeFromOtherNodeIsNotCountedAsChange(t *testing.T) {
	r := newFixture(t, withLimits(func(o *limit.Options) { o.SubscriptionChanges.Value = 1 }))
	holder := r.checkpoints.Open(checkpoint.Key{User: "alice", Name: tabName})
	saved := map[string]checkpoint.Checkpoint{}
	for i := range 4 {
		c := fmt.Sprint("c", i)
		r.addMember("alice", c)
		saved["status."+c+".engine"] = checkpoint.Checkpoint{Subscriptions: 1}
	}
	holder.Set(saved)
	holder.Close()
	s := r.loginNamed("alice", tabName)
	for i := range 4 {
		s.mustSubscribe(fmt.Sprintf("status.c%d.engine", i), fmt.Sprint(i))
	}
}

func TestNoAckIsRequestedWithoutDelivery(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	idle, busy := r.loginNamed("alice", tabName), r.loginNamed("alice", otherTabName)
	idle.mustSubscribe("status.c1.tool", "1")
	busy.mustSubscribe("status.c1.engine", "1")
	if idle.HandleAck() {
		t.Error("an unsolicited PONG counted as an ack")
	}
	for i := range 3 { // each iteration is one round for both sessions
		r.store("c1", "engine", "x")
		testkit.Eventually(t, "the busy client gets a PING", func() bool { return busy.pings() == i+1 })
		if i < 2 && !busy.HandleAck() {
			t.Error("no ack was pending")
		}
	}
	if n := idle.pings(); n != 0 {
		t.Errorf("the idle client got %d PINGs", n)
	}
	// No second PING is sent while one is outstanding.
	r.store("c1", "engine", "y")
	busy.expectLines("MSG 1 x", "MSG 1 x", "MSG 1 x", "MSG 1 y")
	idle.mustSubscribe("status.c1.info", "2")
	for i := range 2 { // let two more rounds pass
		r.store("c1", "info", "z")
		testkit.Eventually(t, "the idle client gets a PING", func() bool { return idle.pings() == i+1 })
		idle.HandleAck()
	}
	if n := busy.pings(); n != 3 {
		t.Errorf("the busy client got %d PINGs without answering the third", n)
	}
	if !busy.HandleAck() || busy.HandleAck() {
		t.Error("want exactly one ack per PING")
	}
}

func TestUnsubscribedSubjectIsNotResumed(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.loginNamed("alice", tabName)
	s.mustSubscribe("status.c1.*", "1")
	s.Unsubscribe(s.Sub("1"), 0)
	s.disconnect()
	r.store("c1", "engine", "a")
	s = r.loginNamed("alice", tabName)
	s.mustSubscribe("status.c1.*", "1")
	r.store("c1", "engine", "b")
	s.expectLines("MSG 1 b")
	if n := r.hub.Stats().Resumed; n != 0 {
		t.Errorf("%d subscriptions were resumed", n)
	}
}

func TestResumedConversationsAreKnownAtLogin(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1", "c2")
	s := r.loginNamed("alice", tabName)
	s.mustSubscribe("status.c1.*", "1")
	s.mustSubscribe("presence.c2", "2")
	s.disconnect()
	s = r.loginNamed("alice", tabName)
	if likely := s.LikelyConversations("alice"); len(likely) != 1 || likely[0] != "c1" {
		t.Errorf("alice resumes %v", likely)
	}
	if likely := s.LikelyConversations("bob"); likely != nil {
		t.Errorf("bob resumes %v", likely)
	}
	if likely := r.login("alice").LikelyConversations("alice"); likely != nil {
		t.Errorf("an unnamed client resumes %v", likely)
	}
}

func TestNoResumeWithoutCheckpointStore(t *testing.T) {
	r := newFixture(t, func(_ *clientconn.Options, d *clientconn.Deps) { d.Checkpoints = nil })
	r.addMember("alice", "c1")
	s := r.loginNamed("alice", tabName)
	s.mustSubscribe("status.c1.*", "1")
	s.RecordActivity()
	if s.LikelyConversations("alice") != nil || s.HandleAck() {
		t.Error("it is resumable")
	}
	r.store("c1", "engine", "a")
	s.expectLines("MSG 1 a")
	s.disconnect()
}

func TestGapHeaderMovesToNextAllowedMessage(t *testing.T) {
	var sub clientconn.Subscription
	denied := &fanout.Message{Subject: "status.c1.secret", Header: []byte(status.HeaderTruncated + ": 7\r\n")}
	plain := &fanout.Message{Subject: "status.c1.tool", Header: []byte("A: b\r\n"), Data: []byte("x"), Sequence: 9}
	if sub.HasGap() || sub.AttachGap(plain) != plain {
		t.Error("reported a gap that does not exist")
	}
	sub.Withhold(plain)
	if sub.HasGap() {
		t.Error("withholding a message without a gap saved one")
	}
	sub.Withhold(denied)
	if !sub.HasGap() {
		t.Fatal("the gap was not saved")
	}
	withGap := sub.AttachGap(plain)
	if clientconn.GapBefore(withGap) != "7" || withGap.Subject != plain.Subject || string(withGap.Data) != "x" || withGap.Sequence != 9 || withGap.Header.Get("A") != "b" {
		t.Errorf("got message %+v", withGap)
	}
	if clientconn.GapBefore(plain) != "" {
		t.Error("the shared message was modified")
	}
	if sub.HasGap() || sub.AttachGap(plain) != plain {
		t.Error("the gap was reported twice")
	}
	sub.Withhold(denied)
	later := &fanout.Message{Header: []byte(status.HeaderTruncated + ": 9\r\n")}
	if sub.AttachGap(later) != later || sub.HasGap() {
		t.Error("a later gap did not replace the earlier one")
	}
}
