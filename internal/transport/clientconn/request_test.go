package clientconn_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

func TestForwardAddsUserAndReturnsReply(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	requests := make(chan *nats.Msg, 2)
	edge := enginetest.Connect(t, r.engine, natsconf.ComponentEdge)
	_, err := edge.Subscribe("edge.*.*.*.*", func(m *nats.Msg) { requests <- m })
	testkit.Must(t, err)
	testkit.Must(t, edge.FlushTimeout(testkit.WaitLimit))
	s := r.login("alice")
	if refused := s.MayPublish("edge.c1.join"); refused.IsRefused() || !s.Grant().Covers("c1") {
		t.Fatalf("the request did not join the conversation: %+v", refused)
	}
	if refused := s.MayPublish("edge.c2.join"); refused.Metric != metrics.RefusalConversation {
		t.Errorf("inaccessible conversation: %+v", refused)
	}
	got := make(replyRecorder, 2)
	for range 2 {
		if refused := s.CheckRequestLimit(); refused.IsRefused() {
			t.Fatalf("refused: %+v", refused)
		}
		testkit.Must(t, s.Forward("edge.c1.join", []byte("{}"), got))
	}
	if refused := s.CheckRequestLimit(); refused.Metric != metrics.RefusalRequests {
		t.Errorf("third request: %+v", refused)
	}
	used := map[status.ConversationID]struct{}{}
	s.AddActiveConversations(used)
	if len(used) != 1 {
		t.Errorf("conversations in use with a pending request: %v", used)
	}
	m := <-requests
	if m.Subject != status.AskedBy("edge.c1.join", "alice", r.engine.Node()) {
		t.Errorf("the edge received %s", m.Subject)
	}
	testkit.Must(t, m.Respond([]byte("welcome")))
	if answer := got.next(t); answer != "last welcome" {
		t.Errorf("got reply %q", answer)
	}
	if refused := s.CheckRequestLimit(); refused.IsRefused() {
		t.Errorf("after a reply: %+v", refused)
	}
	testkit.Must(t, (<-requests).Respond([]byte("again")))
	got.next(t)
	clear(used)
	s.AddActiveConversations(used)
	if len(used) != 0 {
		t.Errorf("conversations in use without pending requests: %v", used)
	}
	s.mustSubscribe("status.c1.*", "1")
	s.mustSubscribe("_INBOX.x", "2")
	s.AddActiveConversations(used)
	if len(used) != 1 {
		t.Errorf("it uses %v", used)
	}
}

func TestSimulateMatchesRealDecisions(t *testing.T) {
	r := newFixture(t, withLimits(func(o *limit.Options) { o.Categories.Value, o.SubscriptionChanges.Value = 2, 3 }))
	r.addMember("alice", "c1", "c2", "c4", "c5")
	s := r.login("alice")
	s.spendFreeChanges("c1")
	s.mustSubscribe("status.c1.engine", "1")
	preview := func(_ context.Context, u status.UserID, ask session.AccessRequest) (*session.Grant, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.grantLocked(string(u), ask.Want...)
	}
	simulate := func(subject, action string, b *clientconn.Session) clientconn.Outcome {
		t.Helper()
		q := session.Question{User: "alice", Subject: subject, Action: action}
		o, err := r.hub.Simulate(t.Context(), q, s.Grant(), b, preview)
		testkit.Must(t, err)
		return o
	}
	before := r.decisionCount()
	for _, c := range []struct {
		name, subject, action string
		b                     *clientconn.Session
		refusal               metrics.Refusal
		joined                bool
	}{
		{"granted subject", "status.c1.tool", session.Subscribe, &s.Session, "", false},
		{"exceeds the connection's remaining categories", "status.c1.*", session.Subscribe, &s.Session, "categories", false},
		{"exceeds the category limit of a new connection", "status.c1.*", session.Subscribe, nil, "categories", false},
		{"another conversation", "status.c2.engine", session.Subscribe, &s.Session, "", true},
		{"wildcard in another conversation exceeds the limit", "status.c2.*", session.Subscribe, &s.Session, "categories", false},
		{"another user's", "status.c3.engine", session.Subscribe, &s.Session, metrics.RefusalConversation, false},
		{"forbidden subject", "other.x", session.Subscribe, &s.Session, metrics.RefusalPermission, false},
		{"a request", "edge.c1.join", session.Publish, &s.Session, "", false},
		{"request to another conversation", "edge.c2.join", session.Publish, nil, "", true},
		{"a status", "status.c1.engine", session.Publish, &s.Session, metrics.RefusalPermission, false},
	} {
		o := simulate(c.subject, c.action, c.b)
		if o.Refused.Metric != c.refusal || o.Joined != c.joined {
			t.Errorf("%s: refused %+v, joined %v", c.name, o.Refused, o.Joined)
		}
	}
	s.expectUsage("nothing was done", 1, 1, 1)
	if r.decisionCount() != before || s.Grant().Covers("c2") {
		t.Error("Simulate requested a decision")
	}
	usage := simulate("status.c1.tool", session.Subscribe, &s.Session).Usage
	used := map[limit.Name]int{}
	for _, u := range usage {
		used[u.Name] = u.Used
	}
	if used[limit.Subscriptions] != 1 || used[limit.Categories] != 1 || used[limit.SubscriptionChanges] != 1 {
		t.Errorf("usage is %v", usage)
	}
	s.spendFreeChanges("c4", "c5")
	s.mustSubscribe("presence.c4", "2")
	s.mustSubscribe("presence.c5", "3")
	if o := simulate("presence.c1", session.Subscribe, &s.Session); o.Refused.Limit != limit.SubscriptionChanges {
		t.Errorf("one more change: %+v", o.Refused)
	}
	if o := simulate("_INBOX.x", session.Subscribe, &s.Session); o.Refused.IsRefused() {
		t.Errorf("an inbox must not count as a change: %+v", o.Refused)
	}
	replies := make(replyRecorder, 2)
	for range 2 {
		s.AddPendingRequests("c1", 1)
	}
	if o := simulate("edge.c1.join", session.Publish, &s.Session); o.Refused.Metric != metrics.RefusalRequests || len(replies) != 0 {
		t.Errorf("request over the limit: %+v", o.Refused)
	}
	s.AddPendingRequests("c1", -2)

	broken := errors.New("no decision")
	_, err := r.hub.Simulate(t.Context(), session.Question{User: "alice", Subject: "status.c2.engine", Action: session.Publish}, s.Grant(), nil, nil)
	testkit.Must(t, err)
	_, err = r.hub.Simulate(t.Context(), session.Question{User: "alice", Subject: "edge.c2.join", Action: session.Publish}, s.Grant(), nil,
		func(context.Context, status.UserID, session.AccessRequest) (*session.Grant, error) {
			return nil, broken
		})
	if !errors.Is(err, broken) {
		t.Errorf("the callout's error is %v", err)
	}
	if !slices.ContainsFunc(r.hub.LoggedIn("alice"), func(b *clientconn.Session) bool { return b == &s.Session }) {
		t.Error("the session is gone")
	}
}
