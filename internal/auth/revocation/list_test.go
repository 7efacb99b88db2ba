package revocation_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestRevocationAndRemovalReachAllNodes(t *testing.T) {
	t.Parallel()
	e := startEngine(t, t.TempDir())
	var mu sync.Mutex
	var notified []string
	first := startList(t, e, nil)
	second := startList(t, e, func(u status.UserID) {
		mu.Lock()
		defer mu.Unlock()
		notified = append(notified, string(u))
	})
	now := time.Now()
	later := now.Add(time.Hour)
	const ann = status.UserID("ann@example.com") // not a valid NATS subject token
	mustRevoke(t, first, revocation.Entry{User: ann, Reason: "left us"})
	mustRevoke(t, first, revocation.Entry{User: "bob", Before: now, Until: later})
	mustRevoke(t, first, revocation.Entry{TokenID: "a.b*c", Until: later})
	for name, l := range map[string]*revocation.List{"here": first, "there": second} {
		testkit.Eventually(t, name+" has all", func() bool { return len(l.Revocations(revocation.Entry{}, 10)) == 2 })
		if b, blocked := l.Blocked(ann); !blocked || b.Reason != "left us" || b.By != "operator" {
			t.Errorf("%s: ann: %+v, %v", name, b, blocked)
		}
		if _, blocked := l.Blocked("bob"); blocked {
			t.Errorf("%s: bob is blocked", name)
		}
		if since := l.IssuedAtCutoff("bob"); since.Before(now) || since.After(now.Add(time.Millisecond)) || !l.IssuedAtCutoff("carol").IsZero() {
			t.Errorf("%s: cutoff is %v for bob, %v for carol", name, since, l.IssuedAtCutoff("carol"))
		}
		for _, tt := range []struct {
			name   string
			user   status.UserID
			id     string
			issued time.Time
			want   bool
		}{
			{"bob's old token", "bob", "", now.Add(-time.Second), true},
			{"bob's token without iat", "bob", "", time.Time{}, true},
			{"bob's fresh token", "bob", "", now.Add(time.Second), false},
			{"carol's token", "carol", "", time.Time{}, false},
			{"the token with the id", "carol", "a.b*c", now.Add(time.Second), true},
			{"a token with another id", "carol", "a.b", now, false},
			{"a token with a longer id", "carol", strings.Repeat("i", 1000), now, false},
		} {
			if got := l.Revoked(tt.user, tt.id, tt.issued); got != tt.want {
				t.Errorf("%s: %s: revoked %v", name, tt.name, got)
			}
		}
	}
	for _, target := range []revocation.Entry{revocation.Block(ann), entryOf(t, revocation.Tokens{User: "bob"}), entryOf(t, revocation.Tokens{TokenID: "a.b*c"})} {
		if existed, err := second.GiveBack(t.Context(), target); err != nil || !existed {
			t.Errorf("given back %+v: %v, %v", target, existed, err)
		}
		if existed, err := second.GiveBack(t.Context(), target); err != nil || existed {
			t.Errorf("second removal of %+v: %v, %v", target, existed, err)
		}
	}
	testkit.Eventually(t, "the removals reach the first node", func() bool {
		_, blocked := first.Blocked(ann)
		return !blocked && !first.Revoked("bob", "a.b*c", time.Time{})
	})
	testkit.Eventually(t, "the second node is notified of all changes", func() bool { mu.Lock(); defer mu.Unlock(); return len(notified) == 6 })
	if got, want := strings.Join(notified, " "), "ann@example.com bob  ann@example.com bob "; got != want {
		t.Errorf("reported %q, want %q", got, want)
	}
}

func entryOf(t *testing.T, w revocation.Tokens) revocation.Entry {
	t.Helper()
	e, err := w.Entry()
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestRequestEntryDefaultsAndValidation(t *testing.T) {
	t.Parallel()
	now := time.Date(2024, 1, 19, 12, 0, 0, 0, time.UTC)
	year := now.Add(revocation.DefaultRetention)
	ann, one := revocation.Tokens{User: "ann"}, revocation.Tokens{TokenID: "t"}
	for _, tt := range []struct {
		r             revocation.Request
		before, until time.Time // a zero until means that the request is invalid
	}{
		{revocation.Request{Tokens: ann}, now, year},
		{revocation.Request{Tokens: one}, time.Time{}, year},
		{revocation.Request{Tokens: ann, Before: now.Add(-time.Hour)}, now.Add(-time.Hour), year},
		{revocation.Request{Tokens: ann, Before: now.Add(time.Hour)}, now.Add(time.Hour), year.Add(time.Hour)},
		{revocation.Request{Tokens: one, Until: now.Add(time.Hour)}, time.Time{}, now.Add(time.Hour)},
		{revocation.Request{Tokens: one, Until: now}, time.Time{}, time.Time{}},
		{revocation.Request{Tokens: one, Until: now.Add(revocation.MaxRetention + 1)}, time.Time{}, time.Time{}},
		{revocation.Request{Tokens: ann, Before: now.Add(time.Hour), Until: now.Add(time.Minute)}, time.Time{}, time.Time{}},
		{revocation.Request{Tokens: one, Before: now}, time.Time{}, time.Time{}},
		{revocation.Request{}, time.Time{}, time.Time{}},
		{revocation.Request{Tokens: revocation.Tokens{User: "ann", TokenID: "t"}}, time.Time{}, time.Time{}},
	} {
		e, err := tt.r.Entry(now, "ops")
		switch {
		case tt.until.IsZero():
			if !errors.Is(err, revocation.ErrInvalid) {
				t.Errorf("%+v: %+v, %v", tt.r, e, err)
			}
		case err != nil || !e.Before.Equal(tt.before) || !e.Until.Equal(tt.until) || e.By != "ops":
			t.Errorf("%+v: %+v, %v", tt.r, e, err)
		}
	}
}

func TestRepeatedRevocationKeepsLaterCutoff(t *testing.T) {
	t.Parallel()
	l := startList(t, startEngine(t, t.TempDir()), nil)
	now := time.Now().Truncate(time.Second)
	first := mustRevoke(t, l, revocation.Entry{User: "bob", Before: now, Until: now.Add(2 * time.Hour)})
	second := mustRevoke(t, l, revocation.Entry{User: "bob", Before: now.Add(-time.Hour), Until: now.Add(time.Hour)})
	if !second.Before.Equal(first.Before) || !second.Until.Equal(first.Until) {
		t.Errorf("the earlier time was kept: %+v after %+v", second, first)
	}
	if !l.Revoked("bob", "", now.Add(-time.Minute)) {
		t.Error("a revoked token is valid again")
	}
}

const oneDay = 24 * time.Hour

// An expired token can still be accepted because of token.leeway, or by a node whose clock is
// behind.
func TestRevocationOutlastsClockSkew(t *testing.T) {
	t.Parallel()
	l := startList(t, startEngine(t, t.TempDir()), nil)
	expiry := time.Now().Add(time.Hour - oneDay)
	mustRevoke(t, l, revocation.Entry{TokenID: "t", Until: expiry})
	mustRevoke(t, l, revocation.Entry{User: "bob", Before: expiry, Until: expiry})
	if !l.Revoked("ann", "t", expiry) || !l.Revoked("bob", "", expiry.Add(-time.Minute)) {
		t.Error("a revoked token is valid again")
	}
}

func TestExpiredEntriesAreIgnoredAndSwept(t *testing.T) {
	t.Parallel()
	e := startEngine(t, t.TempDir())
	l := startList(t, e, nil)
	soon := time.Now().Add(100*time.Millisecond - oneDay)
	mustRevoke(t, l, revocation.Entry{TokenID: "t", Until: soon})
	mustRevoke(t, l, revocation.Entry{User: "bob", Before: soon, Until: soon})
	mustRevoke(t, l, revocation.Entry{User: "ann"})
	testkit.Eventually(t, "both entries expire", func() bool { return !l.Revoked("bob", "t", time.Time{}) })
	if list := l.Revocations(revocation.Entry{}, 10); len(list) != 0 {
		t.Errorf("expired entries are listed: %+v", list)
	}
	startList(t, e, nil) // sweeps at startup
	js, err := jetstream.New(connect(t, e), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "two are marked as deleted", func() bool {
		s, err := js.Stream(t.Context(), "KV_revocations")
		return err == nil && s.CachedInfo().State.LastSeq == 5 // three entries and two delete markers
	})
	if _, blocked := l.Blocked("ann"); !blocked {
		t.Error("a block expired")
	}
}

func TestCorruptEntryAppliesUntilRemoved(t *testing.T) {
	t.Parallel()
	e := startEngine(t, t.TempDir())
	js, err := jetstream.New(connect(t, e), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"block.ann", "tokens.bob", "token.t"} {
		if _, err := js.Publish(t.Context(), "$KV.revocations."+key, []byte(`{"user":"somebody else"}`)); err != nil {
			t.Fatal(err)
		}
	}
	l := startList(t, e, nil)
	_, blocked := l.Blocked("ann")
	if !blocked || !l.Revoked("bob", "", time.Now().Add(time.Hour)) || !l.Revoked("carol", "t", time.Now()) {
		t.Error("a corrupt entry restored access")
	}
	if _, err := l.GiveBack(t.Context(), revocation.Block("ann")); err != nil {
		t.Fatal(err)
	}
	if _, blocked := l.Blocked("ann"); blocked {
		t.Error("the corrupt entry was not removed")
	}
}

func TestEntriesFromOtherVersionsLoad(t *testing.T) {
	t.Parallel()
	e := startEngine(t, t.TempDir())
	js, err := jetstream.New(connect(t, e), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	for key, value := range map[string]string{
		"block.ann":  `{"ticket":7, "reason":"spam","user":"ann","by":"operator","created":"2024-01-19T12:00:00Z"}`,
		"block.dan":  `{"user":"dan","reason":"two\nlines","by":"operator","created":"2024-01-19T12:00:00Z"}`,
		"tokens.bob": `{"user":"bob","before":"2024-01-19T12:00:00Z","by":"operator","created":"2024-01-19T12:00:00Z","until":"9000-01-01T00:00:00Z","ticket":7}`,
	} {
		if _, err := js.Publish(t.Context(), "$KV.revocations."+key, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	l := startList(t, e, nil)
	if users := l.Users(revocation.Entry{}, 10); len(users) != 2 || users[0].Reason != "spam" || users[0].Message != "" || users[1].Reason != "" {
		t.Errorf("blocked users: %+v", users)
	}
	if l.Revoked("bob", "", time.Now()) || !l.Revoked("bob", "", time.Unix(1, 0)) {
		t.Error("only the tokens issued before the stored time must be revoked")
	}
}

// Such a node sends the stored field "reason" to the blocked user.
func TestNodeOfLastReleaseGetsNoReason(t *testing.T) {
	t.Parallel()
	e := startEngine(t, t.TempDir())
	l := startList(t, e, nil)
	js, err := jetstream.New(connect(t, e), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	bucket, err := js.KeyValue(t.Context(), "revocations")
	testkit.Must(t, err)
	for _, block := range []revocation.Entry{
		{User: "a", Reason: "spam"},
		{User: "a", Reason: "fraud", Message: "ask us"},
		{User: "a", Message: "call us"},
		{User: "a"},
	} {
		mustRevoke(t, l, block)
		if got, _ := l.Blocked(block.User); got.Reason != block.Reason || got.Message != block.Message {
			t.Errorf("got %+v, want %+v", got, block)
		}
		watcher, err := bucket.Watch(t.Context(), "block."+string(block.User))
		testkit.Must(t, err)
		var stored struct{ Reason string }
		testkit.Must(t, json.Unmarshal((<-watcher.Updates()).Value(), &stored))
		testkit.Must(t, watcher.Stop())
		if stored.Reason != block.Message {
			t.Errorf("%s would be told %q", block.User, stored.Reason)
		}
	}
}

func TestPagingSeparatesUsersAndTokens(t *testing.T) {
	t.Parallel()
	l := startList(t, startEngine(t, t.TempDir()), nil)
	until := time.Now().Add(time.Hour)
	for i := range 7 {
		mustRevoke(t, l, revocation.Entry{User: status.UserID(fmt.Sprintf("u%d", i))})
		mustRevoke(t, l, revocation.Entry{User: status.UserID(fmt.Sprintf("u%d", i)), Before: time.Now(), Until: until})
		mustRevoke(t, l, revocation.Entry{TokenID: fmt.Sprintf("t%d", i), Until: until})
	}
	for name, list := range map[string]struct {
		page func(revocation.Entry, int) []revocation.Entry
		want int
	}{"users": {l.Users, 7}, "tokens": {l.Revocations, 14}} {
		var after revocation.Entry
		seen := map[string]bool{}
		for {
			page := list.page(after, 3)
			for _, e := range page {
				if e.Blocks() != (name == "users") {
					t.Errorf("%s: %+v", name, e)
				}
				seen[fmt.Sprint(e.User, e.TokenID)] = true
				after = e
			}
			if len(page) < 3 {
				break
			}
		}
		if len(seen) != list.want {
			t.Errorf("%s: %d of %d", name, len(seen), list.want)
		}
	}
}

func TestInvalidEntriesAreRejected(t *testing.T) {
	t.Parallel()
	l := startList(t, startEngine(t, t.TempDir()), nil)
	now := time.Now()
	for name, e := range map[string]revocation.Entry{
		"nothing":                      {},
		"a user and a token":           {User: "a", TokenID: "t", Until: now},
		"token without expiry":         {TokenID: "t"},
		"user's tokens without expiry": {User: "a", Before: now},
		"block with expiry":            {User: "a", Until: now},
		"token with a cutoff":          {TokenID: "t", Before: now, Until: now},
		"a long id":                    {TokenID: strings.Repeat("t", 257), Until: now},
		"a long reason":                {User: "a", Reason: strings.Repeat("r", 124)},
		"a reason of two lines":        {User: "a", Reason: "one\ntwo"},
		"a reason for a token":         {TokenID: "t", Reason: "stolen", Until: now},
		"year beyond RFC 3339":         {TokenID: "t", Until: time.Date(12000, 1, 1, 0, 0, 0, 0, time.UTC)},
		"invalid user":                 {User: "a\x00"},
	} {
		if _, err := l.Take(t.Context(), e); !errors.Is(err, revocation.ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRepeatedRevocationUpdatesEntry(t *testing.T) {
	t.Parallel()
	l := startList(t, startEngine(t, t.TempDir()), nil)
	now := time.Now().Truncate(time.Millisecond).UTC()
	for _, e := range []revocation.Entry{
		{User: "ann", Reason: "spam", By: "ops"},
		{User: "ann", Reason: "left us", By: "ops"},
		{User: "ann", Reason: "left us", By: "bea"},
		{User: "ann", Before: now, Until: now.Add(time.Hour), By: "ops"},
		{User: "ann", Before: now, Until: now.Add(2 * time.Hour), By: "ops"},
		{User: "ann", Before: now.Add(time.Minute), Until: now.Add(2 * time.Hour), By: "ops"},
	} {
		got, err := l.Take(t.Context(), e)
		if err != nil {
			t.Fatal(err)
		}
		created := got.Created
		got.Created = e.Created
		if got != e {
			t.Errorf("kept is %+v, want %+v", got, e)
		}
		if again, err := l.Take(t.Context(), e); err != nil || !again.Created.Equal(created) {
			t.Errorf("an identical revocation rewrote the entry: %+v, %v", again, err)
		}
	}
}
