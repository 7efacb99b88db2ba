package clientconn_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// auditRecords stops the recorder to flush it, and returns the records of both audit streams.
func (r *fixture) auditRecords() (all []string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	defer cancel()
	testkit.Must(r.t, r.audit.Stop(ctx))
	operator := enginetest.Dial(r.t, r.engine, r.operator, nats.CustomInboxPrefix(status.InboxOperator))
	js, err := jetstream.New(operator, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(r.t, err)
	for _, name := range []string{engine.StreamAudit, engine.StreamAuditAdmin} {
		stream, err := js.Stream(ctx, name)
		testkit.Must(r.t, err)
		for seq := uint64(1); seq <= stream.CachedInfo().State.LastSeq; seq++ {
			m, err := stream.GetMsg(ctx, seq)
			testkit.Must(r.t, err)
			var rec audit.Record
			testkit.Must(r.t, json.Unmarshal(m.Data, &rec))
			all = append(all, fmt.Sprintf("%s %d %s %s [%s] %s %s %d %s", rec.Kind, rec.Count, rec.User, rec.Conversation, rec.Subject, rec.Limit, rec.Reason, rec.Code, rec.Actor))
		}
	}
	slices.Sort(all)
	return all
}

func TestRefusalsAndClosesAreAudited(t *testing.T) {
	r := newFixture(t, withLimits(func(o *limit.Options) { o.Categories.Value = 3 }))
	r.addMember("alice", "c1", "c2")
	r.denial = &session.Denial{Reason: "expired", Final: true, User: "mallory"}
	denied := r.connect(true)
	denied.Close(closingOf(denied.LogIn(session.Login{Token: "x"}, "")))
	r.set(func() { r.denial = nil })

	throttled := r.connect(true)
	throttled.mayFailResult = limit.Result{Name: limit.FailedLogins, Limit: 20, Used: 20, Wanted: 1} // audited by the slot's owner, not the session
	if err := throttled.LogIn(session.Login{Token: "x"}, ""); err == nil {
		t.Error("login succeeded despite the failed-logins limit")
	}
	throttled.disconnect()

	s := r.login("alice")
	s.RecordRefusal("status.c9.engine", clienterr.Refusal{Metric: metrics.RefusalConversation, Reason: "not theirs"})
	s.RecordRefusal("status.c1.tool", clienterr.ByLimit(limit.Result{Name: limit.Categories, Limit: 1, Used: 1, Wanted: 1}))
	s.RecordLimitHit(limit.Result{Name: limit.Operations, Also: limit.Categories}, "", "too fast")
	s.mustSubscribe("status.c1.engine", "1")
	s.mustSubscribe("status.c1.tool", "2")
	s.mustSubscribe("status.c2.engine", "3")
	if refused := s.subscribe("status.c2.tool", "4"); refused.Limit != limit.Categories { // audited by the transport
		t.Errorf("a fourth category: %+v", refused)
	}
	r.removeMember("alice", "c1")
	testkit.Eventually(t, "both have ended", func() bool { return len(s.endedSubs()) == 2 })
	if n := r.hub.Kick("alice", "go away", "operator"); n != 1 {
		t.Errorf("%d were closed", n)
	}
	plain := r.login("bob")
	plain.Close(clienterr.CloseNormal()) // not audited
	closing := clienterr.CloseOverLimit(limit.Result{Name: limit.Operations, Limit: 100})
	fast := r.login("carol")
	fast.Close(closing)
	for _, s := range []*testSession{denied, s, plain, fast} {
		testkit.Eventually(t, "the slot is released", s.isReleased)
	}
	limited := clienterr.ByLimit(limit.Result{Name: limit.Categories, Limit: 1, Used: 1, Wanted: 1}).Reason
	want := []string{
		fmt.Sprintf("denied 1 mallory  []  %s %d ", clienterr.CloseDenied("expired").Reason, clienterr.CloseDenied("expired").Code),
		"kicked 1 alice  []  go away 1001 operator",
		"limited 1 alice  [] categories too fast 0 ",
		"limited 1 alice  [] operations too fast 0 ",
		"limited 1 alice c1 [status.c1.tool] categories " + limited + " 0 ",
		fmt.Sprintf("limited 1 carol  [] operations %s %d ", closing.Reason, closing.Code),
		"refused 1 alice c9 [status.c9.engine]  not theirs 0 ",
		"revoked 2 alice c1 [status.c1.engine status.c1.tool]  " + clienterr.ReasonLostAccess("c1") + " 0 ",
	}
	slices.Sort(want)
	if got := r.auditRecords(); !slices.Equal(got, want) {
		t.Errorf("the audit has\n%q, want\n%q", got, want)
	}
}
