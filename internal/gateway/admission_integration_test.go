//go:build integration

package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestConnectionsPerUserLimitClosesWithRetryableCode(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{Limits: limit.Options{ConnectionsPerUser: limit.Rule{Value: 2}}})
	received := recordLimitHits(r.gateway)
	a, b := r.login("alice/1"), r.login("alice/2") // two tokens, one user
	c := r.dial()
	c.send(`CONNECT {"auth_token":"alice/3"}`, "PING")
	if errs := c.expectClosed(1013); len(errs) > 0 || c.closeReason != "this user has 2 connections, which is the limit: close one first" {
		t.Fatalf("got errors %q, reason %q; want a retryable close", errs, c.closeReason)
	}
	if got := received.String(); got != "connections_per_user 127.0.0.1 alice dry=false" {
		t.Errorf("got %s", got)
	}
	bob := r.login("bob")
	_ = a.conn.Close()
	testkit.Eventually(t, "the slot is released", func() bool { return r.gateway.Stats().Sockets == 2 })
	d := r.login("alice/4")
	for _, x := range []*testClient{b, d, bob} {
		_ = x.conn.Close()
	}
	r.waitLimitsReleased()
}

func TestConcurrentHandshakesAreLimited(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{TrustedProxies: loopback, ConnectTimeout: 2 * time.Second, Limits: limit.Options{Handshakes: limit.Rule{Value: 2}}})
	logged := r.mustOpen("192.0.2.1")
	logged.connect(map[string]any{"auth_token": "alice"}) // no longer counts as a handshake
	silent := []*testClient{r.mustOpen("192.0.2.2"), r.mustOpen("192.0.2.3")}
	r.mustRefuse("192.0.2.4", 503, "too many logins are under way: try again")
	if got := r.gateway.Held(); got != (gateway.Held{Addresses: 3, Users: 1, Handshakes: 2}) {
		t.Errorf("held %+v: a rejected socket must release its slot", got)
	}
	for _, b := range silent {
		b.expectClosed(1013)
	}
	testkit.Eventually(t, "the handshakes are over", func() bool { return r.gateway.Held().Handshakes == 0 })
	r.mustOpen("192.0.2.4")
}

func TestDryRunLimitsReportWithoutRejecting(t *testing.T) {
	t.Parallel()
	dry := limit.Rule{Value: 1, DryRun: true}
	r := newFixture(t, gateway.Options{Limits: limit.Options{
		ConnectionsPerAddress: dry, ConnectionsPerUser: dry, FailedLogins: dry, Handshakes: dry, Upgrades: dry, UpgradesPerAddress: dry,
	}})
	r.callout.set(func(c *fakeCallout) {
		c.deny = func(user string) *session.Denial {
			if user == "mallory" {
				return &session.Denial{Reason: "no", Final: true, BadToken: true}
			}
			return nil
		}
	})
	received := recordLimitHits(r.gateway)
	bad := r.dial()
	bad.send(`CONNECT {"auth_token":"mallory"}`)
	bad.expectClosed(1008)
	r.waitLimitsReleased()
	r.login("alice")
	silent := r.dial()
	r.login("alice")
	for name, text := range map[limit.Name]string{
		limit.FailedLogins:          "failed_logins 127.0.0.1  dry=true",
		limit.ConnectionsPerAddress: "connections_per_address 127.0.0.1  dry=true",
		limit.ConnectionsPerUser:    "connections_per_user 127.0.0.1 alice dry=true",
		limit.Handshakes:            "handshakes 127.0.0.1  dry=true",
		limit.Upgrades:              "upgrades 127.0.0.1  dry=true",
		limit.UpgradesPerAddress:    "upgrades_per_address 127.0.0.1  dry=true",
	} {
		if !strings.Contains(received.String(), text) {
			t.Errorf("%s was not reported: %s", name, received)
		}
	}
	_ = silent.conn.Close()
}
