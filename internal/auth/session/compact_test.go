package session_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// builtInClaims returns claims like those of the built-in callout, with conversation ids of
// idBytes bytes.
func builtInClaims(conversations, idBytes int) *jwt.UserClaims {
	c := jwt.NewUserClaims("preview")
	c.Name = "alice"
	c.Sub.Allow = jwt.StringList{"_INBOX.>"}
	c.Pub.Allow = jwt.StringList{status.GatewaySubscriptions, status.GatewayToken}
	for i := range conversations {
		id := status.ConversationID(fmt.Sprintf("%0*d", idBytes, i))
		c.Sub.Allow = append(c.Sub.Allow, status.ConversationSubjects(id), status.PresenceSubject(id))
		for _, verb := range status.EdgeVerbs() {
			c.Pub.Allow = append(c.Pub.Allow, status.EdgeSubject(id, verb))
		}
	}
	return c
}

func grantOf(t testing.TB, c *jwt.UserClaims) *session.Grant {
	t.Helper()
	g, err := session.GrantOf(c)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestOnlyBuiltInAllowListsAreCompacted(t *testing.T) {
	for name, change := range map[string]func(*jwt.UserClaims){
		"a category alone":          func(c *jwt.UserClaims) { c.Sub.Allow[1] = "status.0.engine" },
		"a conversation in a group": func(c *jwt.UserClaims) { c.Sub.Allow[1] = "status.0.* workers" },
		"without presence":          func(c *jwt.UserClaims) { c.Sub.Allow = c.Sub.Allow[:2] },
		"without a request":         func(c *jwt.UserClaims) { c.Pub.Allow = c.Pub.Allow[:3] },
		"everything":                func(c *jwt.UserClaims) { c.Pub.Allow = nil },
		"much beside": func(c *jwt.UserClaims) {
			for i := range 20 {
				c.Pub.Allow = append(c.Pub.Allow, fmt.Sprintf("more.%d", i))
			}
		},
	} {
		c := builtInClaims(1, 1)
		change(c)
		if grantOf(t, c).IsCompact() {
			t.Errorf("%s: the list was compacted", name)
		}
	}
	everything := builtInClaims(0, 1)
	everything.Pub.Allow = nil
	if g := grantOf(t, everything); g.IsCompact() || !g.CanPublish("edge.0.join") {
		t.Error("a missing list was treated as an empty one")
	}
	for _, n := range []int{0, 1, 100} {
		if !grantOf(t, builtInClaims(n, 3)).IsCompact() {
			t.Errorf("%d conversations: compiled to rules", n)
		}
	}
}

func FuzzCompactAllowListMatchesRules(f *testing.F) {
	for _, s := range []string{
		"status.0.engine", "status.0.*", "status.0.>", "status.1.*", "status.*.*", "status.0", "status.0.", "status.0.a.b", "status..a",
		"presence.0", "presence.0.x", "presence.*", "edge.0.join", "edge.0.history", "edge.0.flow", "edge.0.join.x", "edge..join", "edge.0.*",
		"_INBOX.a", "_INBOX.>", "_INBOX..a", "_INBOX.a.", "_INBOX", "gateway.token", "gateway.token.x", ">", "*", "", ".", "extra.a.b",
	} {
		f.Add(s, "", "extra.*.b")
		f.Add(s, "q", "extra.>")
		f.Add(s, "", "status.7.engine")
	}
	f.Fuzz(func(t *testing.T, subject, queue, extra string) {
		c := builtInClaims(3, 1)
		c.Sub.Allow, c.Pub.Allow = append(c.Sub.Allow, extra), append(c.Pub.Allow, extra)
		g, err := session.GrantOf(c)
		rules, rulesErr := session.UncompactedGrantOf(c)
		if err != nil || rulesErr != nil {
			if (err == nil) != (rulesErr == nil) {
				t.Fatalf("entry %q: %v when compact, %v with rules", extra, err, rulesErr)
			}
			return
		}
		if got, want := g.CanSubscribe(subject, queue), rules.CanSubscribe(subject, queue); got != want {
			t.Fatalf("SUB %q %q with %q: %v, the rules say %v", subject, queue, extra, got, want)
		}
		if got, want := g.CanPublish(subject), rules.CanPublish(subject); got != want {
			t.Fatalf("PUB %q with %q: %v, the rules say %v", subject, extra, got, want)
		}
	})
}

// heapBytesPerGrant creates n grants and returns their average heap size.
func heapBytesPerGrant(n int, make func() *session.Grant) int {
	grants := [](*session.Grant){}
	measure := func() uint64 {
		runtime.GC()
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := measure()
	for range n {
		grants = append(grants, make())
	}
	after := measure()
	runtime.KeepAlive(grants)
	return int(after-before) / n
}

func TestGrantBytesIsUpperBound(t *testing.T) {
	const maxBytes = 16 << 10
	rules := func(c *jwt.UserClaims) *jwt.UserClaims { // as an external callout might write them
		c.Sub.Allow = append(c.Sub.Allow, "status.0.engine q")
		c.Pub.Allow = append(c.Pub.Allow, "edge.0.join q")
		return c
	}
	for _, c := range []struct {
		name    string
		claims  *jwt.UserClaims
		compact bool
	}{
		{"none", builtInClaims(0, 1), true},
		{"one conversation", builtInClaims(1, 36), true},
		{"100 conversations", builtInClaims(100, 36), true},
		{"100 with the longest ids", builtInClaims(100, 128), true},
		{"100, not compact", rules(builtInClaims(100, 36)), false},
	} {
		signed := sign(t, func(u *jwt.UserClaims) { u.Name, u.Sub, u.Pub = c.claims.Name, c.claims.Sub, c.claims.Pub })
		var g *session.Grant
		bytes := heapBytesPerGrant(50, func() *session.Grant {
			var err error
			// Clone the JWT, so that any part that the grant retains is measured.
			if g, err = authority.Grant(strings.Clone(signed), time.Now()); err != nil {
				t.Fatal(err)
			}
			return g
		})
		if g.IsCompact() != c.compact {
			t.Errorf("%s: IsCompact = %v", c.name, g.IsCompact())
		}
		t.Logf("%s: %d bytes, estimated %d", c.name, bytes, g.Bytes())
		if c.compact && bytes > maxBytes {
			t.Errorf("%s: %d bytes, at most %d are allowed", c.name, bytes, maxBytes)
		}
		if bytes > g.Bytes() {
			t.Errorf("%s: %d bytes, estimated only %d", c.name, bytes, g.Bytes())
		}
	}
}

func TestPermissionChecksDoNotAllocate(t *testing.T) {
	g := grantOf(t, builtInClaims(100, 36))
	c := g.Conversations[50]
	subject, request := status.ConversationSubjects(c), status.EdgeSubject(c, status.EdgeJoin)
	if n := testing.AllocsPerRun(100, func() {
		if !g.CanSubscribe(subject, "") || !g.CanPublish(request) || !g.CanReceive(subject, "") || !g.Covers(c) ||
			!g.CanSubscribe("_INBOX.a", "") || g.CanSubscribe("status.x.*", "") {
			t.Error("the decisions are wrong")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// BenchmarkGrant compares the compact form with compiled rules for a grant of 100
// conversations.
func BenchmarkGrant(b *testing.B) {
	claims := builtInClaims(100, 36)
	rules, err := session.UncompactedGrantOf(claims)
	if err != nil {
		b.Fatal(err)
	}
	for _, form := range []struct {
		name    string
		grant   *session.Grant
		compile func() *session.Grant
	}{
		{"shape", grantOf(b, claims), func() *session.Grant { return grantOf(b, claims) }},
		{"rules", rules, func() *session.Grant { g, _ := session.UncompactedGrantOf(claims); return g }},
	} {
		subject := status.ConversationSubjects(form.grant.Conversations[50])
		b.Run(form.name+"/subscribe", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if !form.grant.CanSubscribe(subject, "") {
					b.Fatal("refused")
				}
			}
		})
		b.Run(form.name+"/compile", func(b *testing.B) {
			bytes := heapBytesPerGrant(50, form.compile)
			b.ReportAllocs()
			for b.Loop() {
				form.compile()
			}
			b.ReportMetric(float64(bytes), "bytes/grant")
		})
	}
}
