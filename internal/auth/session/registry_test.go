package session_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

func TestRegistryDeliversDecisionByKey(t *testing.T) {
	r := session.NewRegistry()
	key, other := session.Key{ServerID: "S", ClientID: 1}, session.Key{ServerID: "T", ClientID: 1}
	request := session.AccessRequest{Join: "c1", Want: []status.ConversationID{"c2"}}
	l, err := r.Open(key, request)
	if err != nil {
		t.Fatal(err)
	}
	if got, ok := r.Ask(key); !ok || got.Join != "c1" || len(got.Want) != 1 {
		t.Fatalf("got %+v, %v", got, ok)
	}
	if _, ok := r.Ask(other); ok {
		t.Fatal("another server's client matched the same login")
	}
	if _, denial := l.Verdict(); denial != session.ErrNoDecision {
		t.Fatalf("before any decision: %v", denial)
	}
	if !r.Grant(key, "jwt") {
		t.Fatal("the login is not registered")
	}
	if got, denial := l.Verdict(); got != "jwt" || denial != nil {
		t.Fatalf("got %q, %v", got, denial)
	}
	if !r.Deny(key, &session.Denial{Reason: "no", Final: true}) {
		t.Fatal("the login is not registered")
	}
	if got, denial := l.Verdict(); got != "" || denial == nil || denial.Error() != "no" {
		t.Fatalf("got %q, %v", got, denial)
	}
}

func TestClosedPendingLoginRejectsDecision(t *testing.T) {
	r := session.NewRegistry()
	key := session.Key{ServerID: "S", ClientID: 1}
	l, err := r.Open(key, session.AccessRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Open(key, session.AccessRequest{}); err == nil {
		t.Fatal("the same key was opened twice")
	}
	l.Close()
	l.Close()
	if r.Grant(key, "jwt") || r.Deny(key, &session.Denial{}) {
		t.Fatal("a decision for a closed login was accepted")
	}
	again, err := r.Open(key, session.AccessRequest{})
	if err != nil {
		t.Fatal(err)
	}
	l.Close() // closing the old entry must not remove the new one
	if _, ok := r.Ask(key); !ok {
		t.Fatal("the new login was removed")
	}
	again.Close()
}

// A later decision replaces an earlier one.
func TestSettledClosesOnFirstDecision(t *testing.T) {
	registry := session.NewRegistry()
	key := session.Key{ServerID: "N", ClientID: 1}
	link, err := registry.Open(key, session.AccessRequest{})
	if err != nil {
		t.Fatal(err)
	}
	defer link.Close()
	select {
	case <-link.Settled():
		t.Error("settled without a decision")
	default:
	}
	registry.Deny(key, &session.Denial{Reason: "no"})
	select {
	case <-link.Settled():
	default:
		t.Error("not settled after a denial")
	}
	registry.Grant(key, "yes")
	if userJWT, _ := link.Verdict(); userJWT != "yes" {
		t.Errorf("got %q", userJWT)
	}
}

func TestAccessRequestString(t *testing.T) {
	for want, request := range map[string]session.AccessRequest{
		"":         {},
		"c1":       {Join: "c1", Want: []status.ConversationID{"c1"}},
		"c2,c1,c3": {Join: "c2", Want: []status.ConversationID{"c1", "c2", "c3"}},
		"c1,c3":    {Want: []status.ConversationID{"c1", "c3"}},
	} {
		if got := request.String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
