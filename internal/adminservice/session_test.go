package adminservice_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/adminservice"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// fakeGateway serves a fixed list of sessions and records kicks.
type fakeGateway struct {
	list []session.Info

	mu     sync.Mutex // guards kicked and by
	kicked []admin.KickRequest
	by     string
}

func (s *fakeGateway) Sessions(f session.Filter) []session.Info {
	var out []session.Info
	for _, i := range s.list {
		if i.ID.Number > f.After && (f.User == "" || f.User == i.User) && (f.Limit == 0 || len(out) < f.Limit) {
			out = append(out, i)
		}
	}
	return out
}

func (s *fakeGateway) Kick(user status.UserID, reason, by string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kicked, s.by = append(s.kicked, admin.KickRequest{User: user, Reason: reason}), by
	return len(s.Sessions(session.Filter{User: user}))
}

func (s *fakeGateway) ConversationUse(c status.ConversationID) session.Usage {
	return session.Usage{Connections: 2, Users: 1, Categories: map[status.Category]int{"engine": len(c)}}
}

func (s *fakeGateway) Report() clusteradmin.Report { return clusteradmin.Report{State: s.State()} }

func (*fakeGateway) Failures() clusteradmin.Failures { return clusteradmin.Failures{} }

func (s *fakeGateway) State() clusteradmin.State {
	return clusteradmin.State{Role: clusteradmin.RoleStream, Browsers: len(s.list)}
}

func (s *fakeGateway) Explain(_ context.Context, q session.Question) (session.Explanation, error) {
	if q.User == "nobody-knows" {
		return session.Explanation{}, &session.Denial{Reason: "access cannot be checked at the moment: try again"}
	}
	return session.Explanation{Question: q, Allowed: true, Steps: []session.Step{{Name: "verdict", Found: "allowed", From: "a test"}}}, nil
}

// singleNodeFleet returns a fleet that contains only n.
func singleNodeFleet(t *testing.T, n clusteradmin.Node) *clusteradmin.Fleet {
	t.Helper()
	p, err := peers.New(nil, peers.Node{Name: "n1"}, peers.Options{})
	testkit.Must(t, err)
	return clusteradmin.New(p, n)
}

// auditRecorder collects audit events.
type auditRecorder struct {
	mu  sync.Mutex
	all []audit.Event
}

func (e *auditRecorder) Record(event audit.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.all = append(e.all, event)
}

func (e *auditRecorder) reasons() (list []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, event := range e.all {
		list = append(list, string(event.Kind)+" by "+event.Actor+": "+string(event.Conversation)+" "+string(event.User)+" "+event.Reason)
	}
	return list
}

func TestSessionListPagination(t *testing.T) {
	t.Parallel()
	gw := &fakeGateway{}
	const n = 2500
	for i := range n {
		user := status.UserID("alice")
		if i%2 == 1 {
			user = "bob"
		}
		gw.list = append(gw.list, session.Info{ID: session.ID{Node: "n1", Number: uint64(i + 1)}, User: user, Address: "192.0.2.7", ConnectedAt: time.Unix(1700000000, 0).UTC(),
			Name: strings.Repeat("n", 400), Conversations: []status.ConversationID{"c1"}, Subscriptions: []session.Subscription{{Subject: "status.c1.*", Delivered: i}}})
	}
	h := start(t, adminservice.Options{Fleet: singleNodeFleet(t, gw)})
	for user, want := range map[status.UserID]int{"": n, "alice": n / 2, "carol": 0} {
		got, _, err := h.client.Sessions(t.Context(), user)
		testkit.Must(t, err)
		if len(got) != want || !slices.IsSortedFunc(got, func(a, b session.Info) int { return int(a.ID.Number) - int(b.ID.Number) }) {
			t.Errorf("user %q has %d sessions, want %d ordered by id", user, len(got), want)
		}
	}
	got, _, err := h.client.Sessions(t.Context(), "bob")
	testkit.Must(t, err)
	if first := got[0]; first.ID.String() != "n1/2" || first.Address != "192.0.2.7" || first.Subscriptions[0].Delivered != 1 || !first.ConnectedAt.Equal(gw.list[1].ConnectedAt) {
		t.Errorf("first session is %+v", first)
	}
	m, err := h.nc.Request("admin.session.list", []byte(`{"limit":1}`), testkit.WaitLimit)
	testkit.Must(t, err)
	var page map[string]any
	testkit.Must(t, json.Unmarshal(m.Data, &page))
	if page["more"] != true || len(page["sessions"].([]any)) != 1 {
		t.Errorf("page with limit 1: %s", m.Data)
	}
}

func TestChangesAndKicksAreAudited(t *testing.T) {
	t.Parallel()
	gw, recorded := &fakeGateway{list: []session.Info{{ID: session.ID{Node: "n1", Number: 1}, User: "bob"}}}, &auditRecorder{}
	h := start(t, adminservice.Options{Fleet: singleNodeFleet(t, gw), Audit: recorded})
	ctx := t.Context()
	_, err := h.client.Create(ctx, admin.CreateRequest{ID: "c1", Owner: "alice", Members: []status.UserID{"carol", "dave"}})
	testkit.Must(t, err)
	_, err = h.client.Add(ctx, "c1", "bob")
	testkit.Must(t, err)
	_, err = h.client.Remove(ctx, "c1", "bob")
	testkit.Must(t, err)
	c, err := h.client.AddCategory(ctx, "c1", "deploy")
	testkit.Must(t, err)
	if !slices.Equal(c.Categories, []status.Category{"deploy"}) {
		t.Errorf("after AddCategory: %+v", c)
	}
	c, err = h.client.RetireCategory(ctx, "c1", "deploy")
	testkit.Must(t, err)
	if len(c.Categories) != 0 {
		t.Errorf("after RetireCategory: %+v", c)
	}
	if _, err := h.client.RetireCategory(ctx, "c1", "engine"); !errors.Is(err, admin.ErrInvalid) {
		t.Errorf("retiring a default category: %v", err)
	}
	n, err := h.client.Kick(ctx, "bob", "go home")
	testkit.Must(t, err)
	gw.mu.Lock()
	if n.Kicked != 1 || len(gw.kicked) != 1 || gw.kicked[0] != (admin.KickRequest{User: "bob", Reason: "go home"}) || gw.by != "operator" {
		t.Errorf("kicked %+v: %+v by %q", n, gw.kicked, gw.by)
	}
	gw.mu.Unlock()
	_, err = h.client.Import(ctx, strings.NewReader(`{"id":"c2","owner":"alice","subscribers":{"users":3}}`), nil)
	testkit.Must(t, err)
	_, err = h.client.Import(ctx, strings.NewReader(`{"id":"c2","owner":"alice","members":["erin"]}`), nil)
	testkit.Must(t, err)
	_, err = h.client.Delete(ctx, "c1")
	testkit.Must(t, err)
	want := []string{
		"conversation_created by operator: c1 alice conversation created, members: carol dave",
		"member_added by operator: c1 bob member added",
		"member_removed by operator: c1 bob member removed",
		"category_added by operator: c1  category added: deploy",
		"category_retired by operator: c1  category retired: deploy",
		"sessions_ended by operator:  bob sessions ended: 1: go home",
		"conversation_created by operator: c2 alice conversation imported: created",
		"conversation_changed by operator: c2 alice conversation imported: changed, members: erin",
		"conversation_deleted by operator: c1  conversation deleted, and its statuses (0)",
	}
	if got := recorded.reasons(); !slices.Equal(got, want) {
		t.Errorf("recorded\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestShowReportsSubscribers(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{Fleet: singleNodeFleet(t, &fakeGateway{})})
	_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	shown, err := h.client.Subscribers(t.Context(), "c1")
	testkit.Must(t, err)
	if use := shown.Subscribers; shown.Conversation.Owner != "alice" || use == nil || use.Connections != 2 || use.Users != 1 || use.Categories["engine"] != 2 {
		t.Errorf("shown %+v with %+v", shown.Conversation, shown.Subscribers)
	}
}

func TestWhyAndSessionEndpointsRejectInvalidRequests(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{Fleet: singleNodeFleet(t, &fakeGateway{})})
	x, err := h.client.Why(t.Context(), session.Question{User: "alice", Subject: "status.c1.engine"})
	testkit.Must(t, err)
	if !x.Allowed || x.User != "alice" || x.Subject != "status.c1.engine" || len(x.Steps) != 1 || x.Steps[0].Found != "allowed" {
		t.Errorf("explained %+v", x)
	}
	for _, tt := range []struct {
		name, subject, request string
		want                   *status.Error
		text                   string
	}{
		{"no user", "why", `{"subject":"status.c1.engine"}`, admin.ErrBadRequest, "bad user id"},
		{"no subject", "why", `{"user":"alice"}`, admin.ErrBadRequest, "subject is missing"},
		{"a subject with a space", "why", `{"user":"alice","subject":"status.c1.engine 7"}`, admin.ErrBadRequest, "contains whitespace"},
		{"a queue with a line break", "why", `{"user":"alice","subject":"a","queue":"a\r\nPUB"}`, admin.ErrBadRequest, "contains whitespace"},
		{"subject too long", "why", `{"user":"alice","subject":"` + strings.Repeat("a", 5000) + `"}`, admin.ErrBadRequest, "5000 bytes"},
		{"an unknown action", "why", `{"user":"alice","subject":"a","action":"read"}`, admin.ErrBadRequest, "use subscribe or publish"},
		{"a token together with a user", "why", `{"user":"alice","subject":"a","token":"x"}`, admin.ErrBadRequest, "token cannot be combined with user"},
		{"directory unavailable", "why", `{"user":"nobody-knows","subject":"a"}`, admin.ErrUnavailable, "cannot be checked"},
		{"kick without a user", "session.kick", `{}`, admin.ErrBadRequest, "bad user id"},
		{"a kick with a long reason", "session.kick", `{"user":"alice","reason":"` + strings.Repeat("a", 124) + `"}`, admin.ErrBadRequest, "at most 123"},
		{"list limit above the maximum", "session.list", `{"limit":1001}`, admin.ErrBadRequest, "use 1 to 1000"},
		{"invalid category", "category.add", `{"id":"c1","category":"Deploy"}`, admin.ErrInvalid, "bad category"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m, err := h.nc.Request("admin."+tt.subject, []byte(tt.request), testkit.WaitLimit)
			testkit.Must(t, err)
			var body struct {
				Error *status.Error `json:"error"`
			}
			if err := json.Unmarshal(m.Data, &body); err != nil || body.Error == nil {
				t.Fatalf("body is %q", m.Data)
			}
			if !errors.Is(body.Error, tt.want) || !strings.Contains(body.Error.Description, tt.text) {
				t.Errorf("got %+v, want %d and %q", body.Error, tt.want.ErrCode, tt.text)
			}
		})
	}
}

func TestSessionEndpointsRequireFleet(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{})
	if _, _, err := h.client.Sessions(t.Context(), ""); !errors.Is(err, adminclient.ErrNoService) {
		t.Errorf("sessions: %v", err)
	}
	if _, err := h.client.Why(t.Context(), session.Question{User: "alice", Subject: "a"}); !errors.Is(err, adminclient.ErrNoService) {
		t.Errorf("why: %v", err)
	}
}
