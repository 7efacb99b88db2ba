package admin_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func threeSessions() *fakeGateway {
	gw := &fakeGateway{}
	for n := range uint64(3) {
		gw.list = append(gw.list, session.Info{ID: session.ID{Node: "n1", Number: n + 1}, User: "bob"})
	}
	return gw
}

func TestSessionListAcceptsEveryFormOfAfter(t *testing.T) {
	t.Parallel()
	h := start(t, admin.Options{Fleet: singleNodeFleet(t, threeSessions())})
	for after, want := range map[string]string{
		`0`: "[n1/1 n1/2 n1/3]", `null`: "[n1/1 n1/2 n1/3]", `1`: "[n1/2 n1/3]", `3`: "[]",
		`"n1/2"`: "[n1/3]", `{"n1":2}`: "[n1/3]", `{"n2":2}`: "[n1/1 n1/2 n1/3]",
		`-1`: "", `1.5`: "", `"x"`: "", `[1]`: "", `true`: "", `{"n1":"x"}`: "",
	} {
		m, err := h.nc.Request("admin.session.list", []byte(`{"user":"bob","after":`+after+`}`), testkit.WaitLimit)
		testkit.Must(t, err)
		if want == "" {
			if !strings.Contains(string(m.Data), `field \"after\" must be`) {
				t.Errorf("after %s: got %s, want an error that names the field", after, m.Data)
			}
			continue
		}
		var page admin.SessionsResponse
		testkit.Must(t, json.Unmarshal(m.Data, &page))
		var ids []session.ID
		for _, s := range page.Sessions {
			ids = append(ids, s.ID)
		}
		if got := fmt.Sprint(ids); got != want || page.Sessions == nil {
			t.Errorf("after %s: got %s, want %s", after, m.Data, want)
		}
	}
	m, err := h.nc.Request("admin.session.list", []byte(`{"user":true}`), testkit.WaitLimit)
	testkit.Must(t, err)
	if !strings.Contains(string(m.Data), `field \"user\" cannot be`) {
		t.Errorf("got %s, want an error that names the field user", m.Data)
	}
}

// The external program in test/compat covers the calls that need no session.
func TestDeprecatedClientWithDefaultInboxPrefix(t *testing.T) {
	gw := threeSessions()
	h := start(t, admin.Options{Fleet: singleNodeFleet(t, gw)})
	ctx, nc := t.Context(), h.dial(t, h.keys.Operator)
	c := admin.NewClient(nc)

	_, err := c.Create(ctx, admin.CreateRequest{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	if _, err := c.Show(ctx, "c2"); !errors.Is(err, admin.ErrNotFound) {
		t.Errorf("Show of a missing conversation: %v", err)
	}
	if found, use, err := c.Subscribers(ctx, "c1"); err != nil || found.Owner != "alice" || use.Connections != 2 {
		t.Errorf("Subscribers: %+v, %+v, %v", found, use, err)
	}
	if list, err := c.Sessions(ctx, "bob"); err != nil || len(list) != 3 {
		t.Errorf("Sessions: %+v, %v", list, err)
	}
	if x, err := c.Why(ctx, session.Question{User: "bob", Subject: "status.c1.*"}); err != nil || !x.Allowed {
		t.Errorf("Why: %+v, %v", x, err)
	}
	kicked, err := c.Kick(ctx, "bob", "bye")
	gw.mu.Lock()
	if err != nil || kicked != 3 || !slices.Equal(gw.kicked, []admin.KickRequest{{User: "bob", Reason: "bye"}}) {
		t.Errorf("Kick: %d, %v; the gateway got %+v", kicked, err, gw.kicked)
	}
	gw.mu.Unlock()
	if n := nc.NumSubscriptions(); n != 0 {
		t.Errorf("%d subscriptions are left on the connection", n)
	}

	stop(t, h.service.Stop)
	_, err = c.List(ctx, "")
	for errors.Is(err, admin.ErrUnavailable) { // until the server has removed the subscriptions
		_, err = c.List(ctx, "")
	}
	if !errors.Is(err, admin.ErrNoService) || !errors.Is(err, adminclient.ErrNoService) {
		t.Errorf("List without a service: %v", err)
	}
}
