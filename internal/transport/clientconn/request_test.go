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

func TestARequestGoesOutInTheUsersNameAndItsAnswerComesBack(t *testing.T) {
	r := newRig(t)
	r.member("alice", "c1")
	asked := make(chan *nats.Msg, 2)
	edge := enginetest.Connect(t, r.engine, natsconf.ComponentEdge)
	_, err := edge.Subscribe("edge.*.*.*.*", func(m *nats.Msg) { asked <- m })
	testkit.Must(t, err)
	testkit.Must(t, edge.Flush())
	s := r.in("alice")
	if refused := s.MayPublish("edge.c1.join"); refused.Is() || !s.Grant().Covers("c1") {
		t.Fatalf("a request is no join: %+v", refused)
	}
	if refused := s.MayPublish("edge.c2.join"); refused.Why != metrics.RefusalConversation {
		t.Errorf("a stranger's conversation: %+v", refused)
	}
	got := make(answers, 2)
	for range 2 {
		if refused := s.MayAsk(); refused.Is() {
			t.Fatalf("refused: %+v", refused)
		}
		testkit.Must(t, s.Forward("edge.c1.join", []byte("{}"), got))
	}
	if refused := s.MayAsk(); refused.Why != metrics.RefusalRequests {
		t.Errorf("the third one: %+v", refused)
	}
	used := map[status.ConversationID]struct{}{}
	if s.AddActiveConversations(used); len(used) != 1 {
		t.Errorf("while it waits it uses %v", used)
	}
	m := <-asked
	if m.Subject != status.AskedBy("edge.c1.join", "alice", r.engine.Node()) {
		t.Errorf("the edge is asked %s", m.Subject)
	}
	testkit.Must(t, m.Respond([]byte("welcome")))
	if answer := got.next(t); answer != "last welcome" {
		t.Errorf("the answer is %q", answer)
	}
	if refused := s.MayAsk(); refused.Is() {
		t.Errorf("after an answer: %+v", refused)
	}
	testkit.Must(t, (<-asked).Respond([]byte("again")))
	got.next(t)
	clear(used)
	if s.AddActiveConversations(used); len(used) != 0 {
		t.Errorf("when nothing waits it uses %v", used)
	}
	s.hearing("status.c1.*", "1")
	s.hearing("_INBOX.x", "2")
	if s.AddActiveConversations(used); len(used) != 1 {
		t.Errorf("it uses %v", used)
	}
}

func TestWhatWouldBeDecidedIsWhatIsDecided(t *testing.T) {
	r := newRig(t, limited(func(o *limit.Options) { o.Categories.Value, o.SubscriptionChanges.Value = 2, 3 }))
	r.member("alice", "c1", "c2", "c4", "c5")
	s := r.in("alice")
	s.useFirstChanges("c1")
	s.hearing("status.c1.engine", "1")
	sign := func(_ context.Context, u status.UserID, ask session.AccessRequest) (*session.Grant, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.grantLocked(string(u), ask.Want...)
	}
	would := func(subject, action string, b *clientconn.Browser) clientconn.Outcome {
		t.Helper()
		q := session.Question{User: "alice", Subject: subject, Action: action}
		o, err := r.hub.Would(t.Context(), q, s.Grant(), b, sign)
		testkit.Must(t, err)
		return o
	}
	before := r.asked()
	for _, c := range []struct {
		name, subject, action string
		b                     *clientconn.Browser
		why                   metrics.Refusal
		joined                bool
	}{
		{"what is granted", "status.c1.tool", session.Subscribe, &s.Browser, "", false},
		{"more than the connection has left", "status.c1.*", session.Subscribe, &s.Browser, "categories", false},
		{"more than any connection may have", "status.c1.*", session.Subscribe, nil, "categories", false},
		{"another conversation", "status.c2.engine", session.Subscribe, &s.Browser, "", true},
		{"more than is left of another one", "status.c2.*", session.Subscribe, &s.Browser, "categories", false},
		{"a stranger's", "status.c3.engine", session.Subscribe, &s.Browser, metrics.RefusalConversation, false},
		{"what nobody may", "other.x", session.Subscribe, &s.Browser, metrics.RefusalPermission, false},
		{"a request", "edge.c1.join", session.Publish, &s.Browser, "", false},
		{"a request elsewhere", "edge.c2.join", session.Publish, nil, "", true},
		{"a status", "status.c1.engine", session.Publish, &s.Browser, metrics.RefusalPermission, false},
	} {
		o := would(c.subject, c.action, c.b)
		if o.Refused.Why != c.why || o.Joined != c.joined {
			t.Errorf("%s: refused %+v, joined %v", c.name, o.Refused, o.Joined)
		}
	}
	s.counts("nothing was done", 1, 1, 1)
	if r.asked() != before || s.Grant().Covers("c2") {
		t.Error("a verdict was asked for")
	}
	usage := would("status.c1.tool", session.Subscribe, &s.Browser).Usage
	used := map[limit.Name]int{}
	for _, u := range usage {
		used[u.Name] = u.Used
	}
	if used[limit.Subscriptions] != 1 || used[limit.Categories] != 1 || used[limit.SubscriptionChanges] != 1 {
		t.Errorf("the limits stand at %v", usage)
	}
	s.useFirstChanges("c4", "c5")
	s.hearing("presence.c4", "2")
	s.hearing("presence.c5", "3")
	if o := would("presence.c1", session.Subscribe, &s.Browser); o.Refused.Limit != limit.SubscriptionChanges {
		t.Errorf("one more change: %+v", o.Refused)
	}
	if o := would("_INBOX.x", session.Subscribe, &s.Browser); o.Refused.Is() {
		t.Errorf("an inbox, which is no change: %+v", o.Refused)
	}
	asking := make(answers, 2)
	for range 2 {
		s.Asking("c1", 1)
	}
	if o := would("edge.c1.join", session.Publish, &s.Browser); o.Refused.Why != metrics.RefusalRequests || len(asking) != 0 {
		t.Errorf("a request too many: %+v", o.Refused)
	}
	s.Asking("c1", -2)

	broken := errors.New("no verdict")
	_, err := r.hub.Would(t.Context(), session.Question{User: "alice", Subject: "status.c2.engine", Action: session.Publish}, s.Grant(), nil, nil)
	testkit.Must(t, err)
	_, err = r.hub.Would(t.Context(), session.Question{User: "alice", Subject: "edge.c2.join", Action: session.Publish}, s.Grant(), nil,
		func(context.Context, status.UserID, session.AccessRequest) (*session.Grant, error) {
			return nil, broken
		})
	if !errors.Is(err, broken) {
		t.Errorf("the callout's error is %v", err)
	}
	if !slices.ContainsFunc(r.hub.LoggedIn("alice"), func(b *clientconn.Browser) bool { return b == &s.Browser }) {
		t.Error("the browser has gone")
	}
}
