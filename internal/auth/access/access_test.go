package access_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestClientsWithSameTokenShareGrant(t *testing.T) {
	r := newFixture(t)
	r.setMember("c1", "alice", true)
	var all sync.WaitGroup
	clients := make([]*fakeClient, 8)
	for i := range clients {
		clients[i] = r.newClient(uint64(i), "alice")
		all.Go(func() {
			if err := clients[i].login(""); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if n := r.decisions(); n != 1 {
		t.Fatalf("got %d decisions for one token, want 1", n)
	}
	testkit.Must(t, clients[0].join("c1"))
	if !clients[7].covers("c1") {
		t.Error("the grant was extended only for the requesting client")
	}
	testkit.Must(t, r.mustLogin(9, "alice/other").join("c1"))
	if r.decisions() != 4 {
		t.Errorf("got %d decisions, want one for each login and join of each token", r.decisions())
	}
}

func TestIdleGrantIsCachedUntilExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		r.lifetime = time.Hour
		b := r.mustLogin(1, "alice")
		b.cred.Detach(b)
		if st := r.Stats(); st.Credentials != 1 || st.IdleGrants != 1 || st.IdleBytes == 0 {
			t.Fatalf("after the last client detached: %+v", st)
		}
		b = r.mustLogin(2, "alice")
		if st := r.Stats(); r.decisions() != 1 || st.IdleGrants != 0 {
			t.Fatalf("back: %d decisions, %+v", r.decisions(), st)
		}
		b.cred.Detach(b)
		time.Sleep(time.Hour)
		synctest.Wait()
		if st := r.Stats(); st.Credentials != 0 || st.IdleGrants != 0 || st.IdleBytes != 0 {
			t.Errorf("after expiry: %+v", st)
		}
		r.Stop(context.Background())
	})
}

func TestGrantRenewalAndExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		r.setMember("c1", "alice", true)
		r.lifetime = time.Minute
		b := r.mustLogin(1, "alice")
		testkit.Must(t, b.join("c1"))
		before := r.decisions()
		time.Sleep(54 * time.Second)
		synctest.Wait()
		if r.decisions() != before {
			t.Fatal("renewed too early")
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if r.decisions() != before+1 || !b.covers("c1") || b.closeReason() != "" {
			t.Fatalf("%d additional decisions, closed: %q", r.decisions()-before, b.closeReason())
		}
		r.update(func() { r.err = errors.New("nobody there") })
		time.Sleep(57 * time.Second)
		synctest.Wait()
		if b.closeReason() != "" {
			t.Fatalf("closed while the grant was valid: %q", b.closeReason())
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if b.closeReason() != clienterr.CloseExpired().Reason {
			t.Errorf("after the grant expired: %q", b.closeReason())
		}
		r.Stop(context.Background())
	})
}

func TestAccessLossRemovesOnlyAffectedConversation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		b, other := r.mustLogin(1, "alice"), r.mustLogin(2, "bob")
		for _, c := range []status.ConversationID{"c1", "c2"} {
			r.setMember(c, "alice", true)
			r.setMember(c, "bob", true)
			testkit.Must(t, b.join(c))
			testkit.Must(t, other.join(c))
		}
		before := r.decisions()
		r.Changed("c1") // no access is lost
		synctest.Wait()
		if r.decisions() != before || len(b.categoryUpdates) == 0 {
			t.Fatalf("%d decisions; category updates: %v", r.decisions()-before, b.categoryUpdates)
		}
		r.setMember("c1", "alice", false)
		r.Changed("c1")
		time.Sleep(time.Second)
		synctest.Wait()
		if b.covers("c1") || !b.covers("c2") || b.closeReason() != "" || !other.covers("c1") {
			t.Errorf("c1 %v, c2 %v, closed %q, the other's c1 %v", b.covers("c1"), b.covers("c2"), b.closeReason(), other.covers("c1"))
		}
		if r.decisions() != before+1 {
			t.Errorf("%d decisions", r.decisions()-before)
		}
		r.Stop(context.Background())
	})
}

func TestUserChangedAndAllChangedTriggerReview(t *testing.T) {
	for name, c := range map[string]struct {
		notify      func(*fixture)
		includesBob bool
	}{
		"one user": {func(r *fixture) { r.UserChanged("alice") }, false},
		"of all":   {func(r *fixture) { r.AllChanged() }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newFixture(t)
				b, other := r.mustLogin(1, "alice"), r.mustLogin(2, "bob")
				for i := range 100 { // more than maxConcurrentReviews
					id := status.ConversationID(fmt.Sprintf("c%d", i))
					r.setMember(id, "alice", true)
					testkit.Must(t, b.join(id))
				}
				r.setMember("c5", "bob", true)
				testkit.Must(t, other.join("c5"))
				changes := r.Changes()
				r.setMember("c5", "alice", false)
				r.setMember("c99", "alice", false)
				r.setMember("c5", "bob", false)
				c.notify(r)
				time.Sleep(time.Second)
				synctest.Wait()
				if r.Changes() == changes || b.covers("c5") || b.covers("c99") || !b.covers("c6") || b.closeReason() != "" {
					t.Errorf("c5 %v, c99 %v, c6 %v, closed %q", b.covers("c5"), b.covers("c99"), b.covers("c6"), b.closeReason())
				}
				if other.covers("c5") == c.includesBob {
					t.Errorf("bob's c5: %v", other.covers("c5"))
				}
				r.Stop(context.Background())
			})
		})
	}
}

func TestSlowReviewDoesNotBlockOtherReviews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		b := r.mustLogin(1, "alice")
		for _, c := range []status.ConversationID{"slow", "c2"} {
			r.setMember(c, "alice", true)
			testkit.Must(t, b.join(c))
		}
		r.setLatency("slow", 3*time.Second)
		r.Changed("slow")
		synctest.Wait()
		r.setMember("c2", "alice", false)
		r.Changed("c2")
		time.Sleep(time.Second)
		synctest.Wait()
		if b.covers("c2") || !b.covers("slow") {
			t.Errorf("c2 %v, slow %v", b.covers("c2"), b.covers("slow"))
		}
		time.Sleep(time.Minute)
		r.Stop(context.Background())
	})
}

// Confirmed losses of access take effect, and other access is kept, even if the authorizer or
// the directory fails.
func TestReviewRemovesLostAccessWhenRegrantFails(t *testing.T) {
	for _, c := range []struct {
		name string
		set  func(*fixture)
		why  string
	}{
		{"permanent denial", func(r *fixture) { r.denied = &session.Denial{Reason: "blocked", Final: true} }, clienterr.CloseDenied("blocked").Reason},
		{"retryable denial", func(r *fixture) { r.denied = &session.Denial{Reason: "busy"} }, ""},
		{"lookup of another conversation fails", func(r *fixture) { r.unavailable = "c2" }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newFixture(t)
				r.lifetime = time.Minute
				r.setMember("c1", "alice", true)
				r.setMember("c2", "alice", true)
				b := r.mustLogin(1, "alice")
				testkit.Must(t, b.join("c1"))
				testkit.Must(t, b.join("c2"))
				r.setMember("c1", "alice", false)
				r.update(func() { c.set(r) })
				r.AllChanged()
				time.Sleep(time.Second)
				synctest.Wait()
				if b.closeReason() != c.why || b.covers("c1") || !b.covers("c2") {
					t.Fatalf("closed %q, want %q; c1 %v, c2 %v", b.closeReason(), c.why, b.covers("c1"), b.covers("c2"))
				}
				if c.why != "" {
					r.Stop(context.Background())
					return
				}
				time.Sleep(56 * time.Second) // the renewal fails
				r.update(func() { r.denied, r.unavailable = nil, "" })
				time.Sleep(time.Minute)
				synctest.Wait()
				if b.closeReason() != "" || b.covers("c1") || !b.covers("c2") {
					t.Errorf("after recovery: closed %q, c1 %v, c2 %v", b.closeReason(), b.covers("c1"), b.covers("c2"))
				}
				r.Stop(context.Background())
			})
		})
	}
}

func TestDirectoryOutageKeepsClientsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		for _, c := range []status.ConversationID{"c1", "c2"} {
			r.setMember(c, "alice", true)
		}
		b := r.mustLogin(1, "alice")
		testkit.Must(t, b.join("c1"))
		testkit.Must(t, b.join("c2"))
		idle := r.mustLogin(2, "alice/idle")
		testkit.Must(t, idle.join("c1"))
		idle.cred.Detach(idle)
		before := r.decisions()
		r.update(func() { r.err = fmt.Errorf("%w: nobody there", directory.ErrUnavailable) })
		r.AllChanged()
		time.Sleep(time.Minute)
		synctest.Wait()
		if b.closeReason() != "" || !b.covers("c1") || r.decisions() != before || len(b.categoryUpdates) > 0 {
			t.Fatalf("closed %q, %d decisions, category updates %v", b.closeReason(), r.decisions()-before, b.categoryUpdates)
		}
		if n := r.Stats().IdleGrants; n != 0 {
			t.Errorf("%d unverified idle grants remain, want 0", n)
		}
		r.setMember("c1", "alice", false) // without a change notification
		r.update(func() { r.err = nil })
		time.Sleep(20 * time.Second)
		synctest.Wait()
		if b.closeReason() != "" || b.covers("c1") || !b.covers("c2") || len(b.categoryUpdates) != 2 {
			t.Errorf("after recovery: closed %q, c1 %v, c2 %v, category updates %v", b.closeReason(), b.covers("c1"), b.covers("c2"), b.categoryUpdates)
		}
		r.Stop(context.Background())
	})
}

// UserChanged reviews only that user's grants, not those of other members.
func TestAccessLostDuringOutageIsRemovedAfterRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		r.setMember("c1", "alice", true)
		b := r.mustLogin(1, "alice")
		testkit.Must(t, b.join("c1"))
		r.update(func() { r.err = fmt.Errorf("%w: nobody there", directory.ErrUnavailable) })
		r.UserChanged("alice")
		time.Sleep(time.Second)
		r.setMember("c1", "alice", false)
		r.update(func() { r.err = nil })
		time.Sleep(time.Minute)
		synctest.Wait()
		if b.covers("c1") || b.closeReason() != "" {
			t.Errorf("c1 %v, closed %q", b.covers("c1"), b.closeReason())
		}
		r.Stop(context.Background())
	})
}

func TestIdleGrantIsDroppedOnAccessLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		r.setMember("c1", "alice", true)
		b := r.mustLogin(1, "alice")
		testkit.Must(t, b.join("c1"))
		b.cred.Detach(b)
		r.setMember("c1", "alice", false)
		r.UserChanged("alice")
		time.Sleep(time.Second)
		synctest.Wait()
		if st := r.Stats(); st.Credentials != 0 {
			t.Errorf("%+v", st)
		}
		r.Stop(context.Background())
	})
}

func TestFailedRenewalIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		r.lifetime = time.Minute
		b := r.mustLogin(1, "alice")
		r.update(func() { r.err = errors.New("nobody there") })
		time.Sleep(57 * time.Second)
		r.update(func() { r.err = nil })
		time.Sleep(30 * time.Second)
		synctest.Wait()
		if b.closeReason() != "" {
			t.Errorf("closed: %q", b.closeReason())
		}
		r.Stop(context.Background())
	})
}

// The callout may have read the old directory state and delivered its grant after the review.
func TestAccessChangeDuringDecisionTriggersReview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		r.setMember("c1", "alice", true)
		b := r.mustLogin(1, "alice")
		r.setLatency("c1", time.Second)
		remove := sync.OnceFunc(func() {
			r.setMember("c1", "alice", false)
			r.Changed("c1")
			synctest.Wait()
		})
		r.update(func() { r.afterDecision = remove })
		testkit.Must(t, b.join("c1"))
		if b.covers("c1") {
			t.Error("access lost during the decision is still granted")
		}
		r.Stop(context.Background())
	})
}

// No client is attached yet, so there is none on whose behalf to request a new grant.
func TestAccessLossDuringLoginInvalidatesGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		r.setMember("c1", "alice", true)
		b := r.newClient(1, "alice")
		cred, err := r.Login(b.ctx, b, 1, b, b.Login(), "c1")
		testkit.Must(t, err)
		r.setMember("c1", "alice", false)
		r.Changed("c1")
		time.Sleep(time.Second)
		synctest.Wait()
		if cred.Grant() != nil {
			t.Error("the stale grant is still cached")
		}
		b.attach(cred)
		if b.covers("c1") {
			t.Error("the client can access a lost conversation")
		}
		r.Stop(context.Background())
	})
}

func TestFullGrantEvictsLeastRecentlyUsedConversation(t *testing.T) {
	r := newFixture(t)
	b := r.mustLogin(1, "alice")
	name := func(i int) status.ConversationID { return status.ConversationID(fmt.Sprintf("c%03d", i)) }
	for i := range session.MaxConversations + 2 {
		r.setMember(name(i), "alice", true)
	}
	for i := range session.MaxConversations {
		testkit.Must(t, b.join(name(i)))
	}
	b.cred.Touch(name(0))
	testkit.Must(t, b.join(name(session.MaxConversations)))
	if !b.covers(name(0)) || b.covers(name(1)) || !b.covers(name(2)) {
		t.Errorf("covered: %v %v %v, want the second one to be left out", b.covers(name(0)), b.covers(name(1)), b.covers(name(2)))
	}
	for i := range session.MaxConversations + 1 {
		if i != 1 {
			b.use(name(i))
		}
	}
	last := name(session.MaxConversations + 1)
	if err := b.join(last); err == nil || err.Error() != clienterr.GrantFull(session.MaxConversations).Reason {
		t.Errorf("join with a full, active grant: %v", err)
	}
	if err := b.cred.Join(b.ctx, b, last, false); !errors.Is(err, access.ErrGrantFull) || !access.Refusal(err).IsRefused() {
		t.Errorf("Join without a check: %v", err)
	}
	if _, err := b.cred.PlanGrant(last); !errors.Is(err, access.ErrGrantFull) {
		t.Errorf("wanted: %v", err)
	}
}

func TestGrantChangesAreLimitedPerUser(t *testing.T) {
	for _, dry := range []bool{false, true} {
		t.Run(fmt.Sprintf("dry-run %v", dry), func(t *testing.T) {
			r := newFixture(t, func(o *access.Options, _ *access.Deps) { o.GrantChanges = limit.Rule{Value: 2, DryRun: dry} })
			b := r.mustLogin(1, "alice")
			for i := range 3 {
				c := status.ConversationID(fmt.Sprint("c", i))
				r.setMember(c, "alice", true)
				refused := r.CheckJoin(b.ctx, c, "alice", b.cred, false)
				err := b.cred.Join(b.ctx, b, c, false)
				var limited *access.LimitedError
				switch exceeded := i == 2 && !dry; {
				case exceeded && (refused.Limit != limit.GrantChanges || !errors.As(err, &limited)):
					t.Errorf("third join: %+v, %v", refused, err)
				case !exceeded && (refused.IsRefused() || err != nil):
					t.Errorf("join %d: %+v, %v", i, refused, err)
				}
			}
			if exempt := r.CheckJoin(b.ctx, "c2", "alice", b.cred, true); exempt.IsRefused() {
				t.Errorf("exempt join was rejected: %+v", exempt)
			}
			if dry != (len(b.dryRunHits) == 1) {
				t.Errorf("reported %d times", len(b.dryRunHits))
			}
		})
	}
}

func TestDeniedJoinsCountAgainstGrantChangeLimit(t *testing.T) {
	r := newFixture(t, func(o *access.Options, d *access.Deps) {
		o.GrantChanges, d.Screener = limit.Rule{Value: 5}, fakeScreener{}
	})
	r.setMember("c1", "alice", true)
	b := r.mustLogin(1, "alice")
	testkit.Must(t, b.join("c1"))
	for name, request := range map[string]func(i int) error{
		"by SUB": func(i int) error { return b.join(status.ConversationID(fmt.Sprint("x", i))) },
		"by login": func(i int) error {
			return r.newClient(2, fmt.Sprint("alice/", i)).login(status.ConversationID(fmt.Sprint("y", i)))
		},
	} {
		for i := range 20 {
			if request(i) == nil {
				t.Fatalf("%s: access to another user's conversation was granted", name)
			}
		}
	}
	if r.queries != 5 { // including the lookup for c1
		t.Errorf("got %d directory lookups", r.queries)
	}
	again := r.newClient(3, "alice")
	if err := again.login("c1"); err != nil {
		t.Errorf("reconnect with a cached grant: %v", err)
	}
	if err := r.newClient(4, "bob").login("c1"); err == nil || err.Error() != status.NotTheirs("c1") {
		t.Errorf("another user: %v", err)
	}
}

// fakeScreener rejects tokens that start with "forged" or "expired".
type fakeScreener struct{}

func (fakeScreener) Screen(_ context.Context, token string) (session.Proof, *session.Denial) {
	switch {
	case strings.HasPrefix(token, "forged"):
		return nil, &session.Denial{Reason: "forged", Final: true, BadToken: true}
	case strings.HasPrefix(token, "expired"):
		return nil, &session.Denial{Reason: "expired", Final: true}
	}
	return proof(userOf(token)), nil
}

func TestInvalidTokenSkipsAuthorizer(t *testing.T) {
	full := limit.Result{Name: limit.FailedLogins, Limit: 20}
	for _, c := range []struct {
		name, token string
		join        status.ConversationID
		fails       limit.Result
		want        string
		counted     int
	}{
		{"forged token is counted", "forged", "", limit.Result{}, "forged", 1},
		{"forged token over the limit is throttled", "forged", "", full, clienterr.ReasonLimited(full), 0},
		{"expired token is not counted", "expired", "", full, "expired", 0},
		{"too long", strings.Repeat("x", 101), "", limit.Result{}, clienterr.ReasonTokenTooLong(100), 1},
		{"control characters", "alice\n", "", limit.Result{}, clienterr.ReasonTokenInvalidBytes, 1},
		{"invalid UTF-8", "alice\xff", "", limit.Result{}, clienterr.ReasonTokenInvalidBytes, 1},
		{"valid token, another user's conversation", "alice", "c9", full, status.NotTheirs("c9"), 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newFixture(t, func(_ *access.Options, d *access.Deps) { d.Screener = fakeScreener{} })
			b := r.newClient(1, c.token)
			b.failureResult = c.fails
			err := b.login(c.join)
			if err == nil || err.Error() != c.want || b.failed != c.counted || r.decisions() != 0 {
				t.Errorf("%v, counted %d, %d decisions; want %q, counted %d", err, b.failed, r.decisions(), c.want, c.counted)
			}
			if st := r.Stats(); st.Credentials != 0 {
				t.Errorf("%d credentials are held", st.Credentials)
			}
		})
	}
}

func TestSwitchTokenKeepsActiveConversations(t *testing.T) {
	r := newFixture(t)
	r.setMember("c1", "alice", true)
	b := r.mustLogin(1, "alice/old")
	testkit.Must(t, b.join("c1"))
	b.use("c1")
	fresh := func(token string) (*access.Credential, error) {
		return r.SwitchToken(b.ctx, b, 1, b, b.cred, "alice", session.Login{Token: token})
	}
	if _, err := fresh(""); err == nil {
		t.Error("an empty token was accepted")
	}
	var denial *session.Denial
	if _, err := fresh("bob"); !errors.As(err, &denial) || denial.Reason != clienterr.ReasonOtherUser {
		t.Errorf("another user's: %v", err)
	}
	if same, err := fresh("alice/old"); err != nil || same != b.cred {
		t.Errorf("same token: %v, %v", same == b.cred, err)
	}
	next, err := fresh("alice/new")
	testkit.Must(t, err)
	if want := r.lastRequest().Want; len(want) != 1 || want[0] != "c1" {
		t.Errorf("requested %v, want the active conversations", want)
	}
	old := b.cred
	b.attach(next)
	old.Detach(b)
	if !b.covers("c1") {
		t.Error("an active conversation was lost")
	}
	if st := r.Stats(); st.Credentials != 2 || st.IdleGrants != 1 {
		t.Errorf("%+v: want the old one idle, and bob's gone", st)
	}
}

func TestLoginEnforcesMaxTokenBytes(t *testing.T) {
	r := newFixture(t)
	testkit.Must(t, r.newClient(1, strings.Repeat("x", 100)).login(""))
	if err := r.newClient(2, strings.Repeat("x", 101)).login(""); err == nil {
		t.Error("an oversized token was accepted")
	}
}

func TestIdleGrantLimits(t *testing.T) {
	for _, c := range []struct {
		name string
		set  func(o *access.IdleOptions, bytes int)
	}{
		{"by number", func(o *access.IdleOptions, _ int) { o.PerUser = 2 }},
		{"by bytes", func(o *access.IdleOptions, bytes int) { o.BytesPerUser = 2 * bytes }},
		{"total, by number", func(o *access.IdleOptions, _ int) { o.Grants = 2 }},
		{"total, by bytes", func(o *access.IdleOptions, bytes int) { o.Bytes = 2 * bytes }},
	} {
		t.Run(c.name, func(t *testing.T) {
			probe := newFixture(t)
			b := probe.mustLogin(1, "alice/a")
			b.cred.Detach(b)
			r := newFixture(t, func(o *access.Options, _ *access.Deps) { c.set(&o.Idle, probe.Stats().IdleBytes) })
			var id uint64
			// visit logs a client in and out, and reports whether that needed a decision.
			visit := func(token string) bool {
				before := r.decisions()
				id++
				b := r.mustLogin(id, token)
				b.cred.Detach(b)
				return r.decisions() > before
			}
			visit("alice/a")
			visit("alice/b")
			if visit("alice/a") { // b is now the least recently used
				t.Error("a grant was evicted within the limit")
			}
			visit("alice/c")
			if st := r.Stats(); st.IdleGrants != 2 || st.Credentials != 2 {
				t.Errorf("after a third token: %+v", st)
			}
			if visit("alice/a") || visit("alice/c") || !visit("alice/b") {
				t.Error("the wrong grant was evicted")
			}
		})
	}
}

func TestInvalidateGrantsForcesNewDecision(t *testing.T) {
	r := newFixture(t)
	a, b := r.mustLogin(1, "alice"), r.mustLogin(2, "bob")
	r.InvalidateGrants("alice")
	r.mustLogin(3, "alice")
	if r.decisions() != 3 {
		t.Error("alice's login did not need a new decision")
	}
	r.mustLogin(4, "bob")
	if r.decisions() != 3 {
		t.Error("bob was")
	}
	if a.closeReason() != "" || b.closeReason() != "" {
		t.Error("a client was closed")
	}
}

// proof implements session.Proof for a user.
type proof status.UserID

func (proof) Conversations() credential.Conversations { return credential.Conversations{} }

func (p proof) User() status.UserID { return status.UserID(p) }

func TestLoginGrantIncludesLikelyConversations(t *testing.T) {
	r := newFixture(t, func(_ *access.Options, d *access.Deps) { d.Screener = fakeScreener{} })
	for _, c := range []status.ConversationID{"c1", "c2"} {
		r.setMember(c, "alice", true)
	}
	b := r.newClient(1, "alice")
	b.likely = []status.ConversationID{"c2"}
	testkit.Must(t, b.login("c1"))
	if !b.covers("c1") || !b.covers("c2") || r.decisions() != 1 {
		t.Errorf("c1 %v, c2 %v after %d decisions", b.covers("c1"), b.covers("c2"), r.decisions())
	}
	again := r.newClient(2, "alice")
	again.likely = []status.ConversationID{"c3"}
	testkit.Must(t, again.login(""))
	if r.decisions() != 1 {
		t.Error("a likely conversation alone caused a decision")
	}
}

// A NATS client gives up after some failed logins, which an outage of the directory must not cause.
func TestLoginDoesNotDependOnLikelyConversations(t *testing.T) {
	t.Parallel()
	r := newFixture(t, func(_ *access.Options, d *access.Deps) { d.Screener = fakeScreener{} })
	r.setMember("c1", "alice", true)
	r.update(func() { r.unavailable = "c1" })
	b := r.newClient(1, "alice")
	b.likely = []status.ConversationID{"c1"}
	testkit.Must(t, b.login(""))
	if b.covers("c1") {
		t.Error("the grant covers a conversation that was not checked")
	}
}
