//go:build integration

package app_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// readAuditRecords returns all records of an audit stream.
func readAuditRecords(t *testing.T, nc *nats.Conn, name string) (records []audit.Record) {
	t.Helper()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.Stream(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	for seq := uint64(1); seq <= stream.CachedInfo().State.LastSeq; seq++ {
		m, err := stream.GetMsg(t.Context(), seq)
		if err != nil {
			t.Fatal(err)
		}
		var r audit.Record
		if err := json.Unmarshal(m.Data, &r); err != nil {
			t.Fatal(err)
		}
		records = append(records, r)
	}
	return records
}

// One /64 network floods the server with rejected requests, each from a new address and origin,
// while administrators add members, kick a user and revoke access. Every admin action must get
// its own audit record, while the rejections produce only a few records and log lines.
func TestOriginRejectionFloodDoesNotDropAdminAuditRecords(t *testing.T) {
	t.Parallel()
	dir, log := t.TempDir(), &logtest.Log{}
	a := newApp(t, app.Options{
		DataDir: dir, Logger: slog.New(slog.NewTextHandler(log, nil)),
		Gateway: gateway.Options{TrustedProxies: loopback},
	})
	start(t, a)
	operator := connectOperator(t, a, dir)
	client := adminclient.New(operator, admin.OperatorName)

	const attackers, perAttacker, changes = 4, 400, 20
	const refusals = attackers * perAttacker
	http := strings.TrimPrefix(a.Endpoints().HTTP, "http://")
	var flood sync.WaitGroup
	for attacker := range attackers {
		flood.Go(func() {
			for i := range perAttacker {
				n := attacker*perAttacker + i + 1
				sendAndWaitForClose(t, http, fmt.Sprintf("GET /ws HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 2001:db8::%x\r\nOrigin: https://%d.evil.example\r\n"+
					"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n", n, n))
			}
		})
	}
	_, err := client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	secret, err := keys.ReadTokenSecret(dir)
	testkit.Must(t, err)
	lost := make(chan error, 100)
	for i := range changes {
		user := status.UserID(fmt.Sprint("user", i))
		_, err := client.Add(t.Context(), "c1", user)
		testkit.Must(t, err)
		if i >= 2 {
			continue
		}
		token, err := identity.Issue(secret, user, time.Hour, time.Now())
		testkit.Must(t, err)
		nc := connectAs(t, a.Endpoints().WS, nats.Token(token), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { lost <- err }))
		_, err = nc.SubscribeSync("status.c1.*")
		testkit.Must(t, err)
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	}
	_, err = client.Kick(t.Context(), "user0", "please log in again")
	testkit.Must(t, err)
	_, err = client.Remove(t.Context(), "c1", "user1")
	testkit.Must(t, err)
	for !strings.Contains(fmt.Sprint(<-lost), `access to conversation "c1" has ended`) {
	}
	flood.Wait()
	operator.Close()
	stop(t, a)

	restarted := newApp(t, app.Options{DataDir: dir})
	start(t, restarted)
	reader := connectOperator(t, restarted, dir)
	var actions []string
	for _, r := range readAuditRecords(t, reader, engine.StreamAuditAdmin) {
		actions = append(actions, fmt.Sprintf("%s %s", r.Kind, r.User))
		if r.Count != 1 {
			t.Errorf("folded: %+v", r)
		}
	}
	want := []string{"conversation_created alice"}
	for i := range changes {
		want = append(want, fmt.Sprintf("member_added user%d", i))
	}
	want = append(want, "kicked user0", "sessions_ended user0", "member_removed user1", "revoked user1")
	slices.Sort(actions) // an action's effect may be recorded before the action
	slices.Sort(want)
	if got, want := strings.Join(actions, "\n"), strings.Join(want, "\n"); got != want {
		t.Errorf("got actions\n%s\nwant\n%s", got, want)
	}

	counted, records := 0, readAuditRecords(t, reader, engine.StreamAudit)
	for _, r := range records {
		counted += r.Count
		if r.Kind != audit.KindDenied || !strings.HasPrefix(r.Address, "2001:db8::") || !strings.HasSuffix(r.Origin, ".evil.example") {
			t.Errorf("%+v", r)
		}
	}
	if counted != refusals || len(records) > 20 {
		t.Errorf("got %d records counting %d rejections, want %d rejections", len(records), counted, refusals)
	}

	text := log.String()
	if n := len(text); n > 32<<10 {
		t.Errorf("the log has %d bytes:\n%.2000s", n, text)
	}
	if n := strings.Count(text, `msg="admin: member added"`); n != changes {
		t.Errorf("the log has %d of %d changes", n, changes)
	}
	if n := strings.Count(text, "request refused: origin not allowed"); n > 20 {
		t.Errorf("the log has %d lines of refusals", n)
	}
}
