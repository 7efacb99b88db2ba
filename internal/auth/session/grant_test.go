package session_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// issuer signs the tests' user JWTs, and authority reads them.
var (
	issuer    = newAccountKey()
	authority = session.Authority{Issuer: publicOf(issuer), Account: "STATUS"}
)

func newAccountKey() nkeys.KeyPair {
	kp, err := nkeys.CreateAccount()
	if err != nil {
		panic(err)
	}
	return kp
}

func publicOf(kp nkeys.KeyPair) string {
	public, err := kp.PublicKey()
	if err != nil {
		panic(err)
	}
	return public
}

// sign returns a signed user JWT.
func sign(t *testing.T, change func(*jwt.UserClaims)) string {
	t.Helper()
	return signBy(t, issuer, change)
}

func signBy(t *testing.T, issuer nkeys.KeyPair, change func(*jwt.UserClaims)) string {
	t.Helper()
	user, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	claims := jwt.NewUserClaims(publicOf(user))
	claims.Name, claims.Audience = "alice", "STATUS"
	claims.AllowedConnectionTypes.Add("IN_PROCESS")
	change(claims)
	signed, err := claims.Encode(issuer)
	if err != nil {
		t.Fatal(err)
	}
	return signed
}

func TestGrantReflectsJWTClaims(t *testing.T) {
	end := time.Now().Add(time.Hour).Truncate(time.Second)
	g, err := authority.Grant(sign(t, func(c *jwt.UserClaims) {
		c.Expires = end.Unix()
		c.NatsLimits.Subs, c.NatsLimits.Payload = 64, 1000
		c.Sub.Allow = jwt.StringList{"_INBOX.>", "status.c2.*", "presence.c2", "status.c1.engine", "status.*.info"}
		c.Pub.Allow = jwt.StringList{"edge.c1.join"}
		c.Tags = jwt.TagList{"team:red", "categories:7", "changes:many"}
	}), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if g.User != "alice" || !g.Expires.Equal(end) || g.MaxSubscriptions != 64 || g.MaxPayloadBytes != 1000 {
		t.Fatalf("got %+v", g)
	}
	if !slices.Equal(g.Conversations, []status.ConversationID{"c1", "c2"}) || !g.Covers("c1") || g.Covers("c3") {
		t.Fatalf("conversations %v", g.Conversations)
	}
	if g.Expired(end.Add(-time.Second)) || !g.Expired(end) {
		t.Fatal("wrong expiry")
	}
	if !g.CanPublish("edge.c1.join") || g.CanPublish("edge.c2.join") || !g.CanSubscribe("status.c2.tool", "") || g.CanSubscribe("status.c1.tool", "") {
		t.Fatal("wrong permissions")
	}
	if g.MaxCategories != 7 || g.MaxChanges != 0 {
		t.Fatalf("tags: %d categories, %d changes", g.MaxCategories, g.MaxChanges)
	}
	if g.Filters() || !g.CanReceive("status.c1.engine", "") {
		t.Fatal("messages are filtered without a deny list")
	}
}

func TestForgedGrantIsRejected(t *testing.T) {
	signed := sign(t, func(*jwt.UserClaims) {})
	parts := strings.Split(signed, ".")
	other := strings.Split(sign(t, func(c *jwt.UserClaims) { c.Name = "mallory" }), ".")
	for name, forged := range map[string]string{
		"empty":                    "",
		"no JWT":                   "eyJ.eyJ.eyJ",
		"claims of another JWT":    parts[0] + "." + other[1] + "." + parts[2],
		"signature of another JWT": parts[0] + "." + parts[1] + "." + other[2],
	} {
		if _, err := authority.Grant(forged, time.Now()); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// A JWT that nats-server would reject from its callout must be rejected here too.
func TestAuthorityValidatesClaims(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		name   string
		by     nkeys.KeyPair
		change func(*jwt.UserClaims)
		want   string // error substring; "" for a grant
	}{
		{"valid", issuer, func(*jwt.UserClaims) {}, ""},
		{"expires in the future", issuer, func(c *jwt.UserClaims) { c.Expires = now.Unix() + 1 }, ""},
		{"signed by another account", newAccountKey(), func(*jwt.UserClaims) {}, "expected the callout's issuer"},
		{"on behalf of another account", issuer, func(c *jwt.UserClaims) { c.IssuerAccount = publicOf(newAccountKey()) }, "expected the callout's issuer"},
		{"for another account", issuer, func(c *jwt.UserClaims) { c.Audience = "SYS" }, `for the account "SYS"`},
		{"for no account", issuer, func(c *jwt.UserClaims) { c.Audience = "" }, `for the account ""`},
		{"expires now", issuer, func(c *jwt.UserClaims) { c.Expires = now.Unix() }, "it expired"},
		{"not yet valid", issuer, func(c *jwt.UserClaims) { c.NotBefore = now.Unix() + 1 }, "it is not valid before"},
		{"for connections of another type", issuer, func(c *jwt.UserClaims) { c.AllowedConnectionTypes = jwt.StringList{"WEBSOCKET"} }, "WEBSOCKET"},
		{"also for the NATS port", issuer, func(c *jwt.UserClaims) { c.AllowedConnectionTypes.Add("STANDARD") }, "STANDARD"},
		{"for connections of every type", issuer, func(c *jwt.UserClaims) { c.AllowedConnectionTypes = nil }, "expected only IN_PROCESS"},
		{"invalid subject", issuer, func(c *jwt.UserClaims) { c.Sub.Deny.Add("a..b") }, "subscribe permissions"},
	} {
		t.Run(c.name, func(t *testing.T) {
			g, err := authority.Grant(signBy(t, c.by, c.change), now)
			switch {
			case c.want == "" && (err != nil || g.User != "alice"):
				t.Errorf("got %+v, %v", g, err)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

func TestReceivesAllIgnoresUnrelatedDenyRules(t *testing.T) {
	for deny, want := range map[string]bool{
		"status.1.tool": true, "presence.>": true, "status.0.tool workers": true,
		"status.0.tool": false, "status.*.tool": false, "*.0.*": false, "status.>": false,
	} {
		claims := builtInClaims(3, 1)
		claims.Sub.Deny.Add(deny)
		if got := grantOf(t, claims).ReceivesAll("0"); got != want {
			t.Errorf("with %q denied: %v, want %v", deny, got, want)
		}
		if grantOf(t, claims).HidesRuns("0") == want {
			t.Errorf("with %q denied, HidesRuns is %v", deny, want)
		}
	}
	claims := builtInClaims(3, 1)
	claims.Pub.Deny.Add("edge.*.history")
	if g := grantOf(t, claims); !g.HasDenyRules() || !g.HidesRuns("0") {
		t.Error("runs are visible without the history")
	}
}

func TestWithoutKeepsOtherConversations(t *testing.T) {
	rules := builtInClaims(3, 1)
	rules.Sub.Allow[1] = "status.0.engine" // prevents the compact form
	for name, claims := range map[string]*jwt.UserClaims{"compact": builtInClaims(3, 1), "rules": rules} {
		t.Run(name, func(t *testing.T) {
			original := grantOf(t, claims)
			g := original.Without([]status.ConversationID{"0"}).Without([]status.ConversationID{"1"})
			for c, want := range map[status.ConversationID]bool{"0": false, "1": false, "2": true} {
				for check, got := range map[string]bool{
					"covers":   g.Covers(c),
					"SUB":      g.CanSubscribe("status."+string(c)+".engine", ""),
					"presence": g.CanSubscribe(status.PresenceSubject(c), ""),
					"PUB":      g.CanPublish(status.EdgeSubject(c, status.EdgeJoin)),
				} {
					if got != want {
						t.Errorf("%s of %s: %v, want %v", check, c, got, want)
					}
				}
				if !original.Covers(c) || !original.CanSubscribe("status."+string(c)+".engine", "") {
					t.Errorf("the original grant lost %s", c)
				}
			}
			if !g.CanSubscribe("_INBOX.a", "") || g.User != original.User {
				t.Error("Without removed more than the conversations")
			}
		})
	}
}
