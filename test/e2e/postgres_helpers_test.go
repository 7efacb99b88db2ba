package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// directorySchema creates the tables that the settings and triggers in
// docs/how-to/external-directory.md expect.
const directorySchema = `
create table conversations (id text primary key);
create table members (conversation text not null references conversations on delete cascade, user_id text not null, primary key (conversation, user_id));
create table categories (conversation text not null references conversations on delete cascade, name text not null);
`

// docCodeBlock returns the first code block on the manual page that contains the text.
func docCodeBlock(t *testing.T, page, text string) string {
	t.Helper()
	all, err := os.ReadFile(filepath.Join("..", "..", "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	for i, block := range strings.Split(string(all), "```") {
		if _, code, ok := strings.Cut(block, "\n"); i%2 == 1 && ok && strings.Contains(code, text) {
			return code
		}
	}
	t.Fatalf("%s has no code block with %q", page, text)
	return ""
}

// writePrivate writes files that only their owner may read.
func writePrivate(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// directoryFixture is a server with an external directory. The database fields are set only for
// PostgreSQL.
type directoryFixture struct {
	t   *testing.T
	pg  *pgtest.Server
	url string // of the database
	s   *statuswire
}

// newPostgresFixture uses the triggers and settings from the manual. changes lists old, new
// pairs to replace in the settings.
func newPostgresFixture(t *testing.T, changes ...string) directoryFixture {
	t.Helper()
	d := directoryFixture{t: t, pg: pgtest.Start(t)}
	d.url = d.pg.Database(t, "team")
	d.exec(directorySchema)
	d.exec(docCodeBlock(t, "how-to/external-directory.md", "create trigger"))
	settings := t.TempDir()
	conf := strings.NewReplacer(changes...).Replace(docCodeBlock(t, "how-to/external-directory.md", "kind: postgres"))
	if !strings.Contains(conf, "timeout:") { // on a busy machine, a new connection takes longer than the default
		conf = strings.Replace(conf, "kind: postgres", "kind: postgres\ntimeout: 10s", 1)
	}
	writePrivate(t, settings, map[string]string{"pg.url": d.url + "\n", "statuswire.conf": conf})
	d.s = startStatuswire(t, "--config", filepath.Join(settings, "statuswire.conf"))
	t.Cleanup(func() {
		if strings.Contains(d.s.Log(), pgtest.Password) {
			t.Error("the log has the database's password")
		}
	})
	return d
}

// withT returns a copy of the fixture for a subtest.
func (d directoryFixture) withT(t *testing.T) directoryFixture {
	d.t = t
	return d
}

func (d directoryFixture) exec(sql string, args ...any) {
	d.t.Helper()
	d.pg.Exec(d.t, "team", sql, args...)
}

// userClient is a raw client that has logged in.
type userClient struct {
	*rawClient
	t    *testing.T
	subs int
}

func (d directoryFixture) connect(user string) *userClient {
	d.t.Helper()
	v := &userClient{rawClient: openRawClient(d.t, d.s), t: d.t}
	v.logIn(d.t, signedToken(d.t, d.s, jwt.MapClaims{"sub": user}), nil)
	return v
}

// subscribe sends a SUB and returns the server's error, or "".
func (v *userClient) subscribe(subject string) (refused string) {
	v.t.Helper()
	v.subs++
	v.send(v.t, fmt.Sprintf("SUB %s %d\r\nPING\r\n", subject, v.subs))
	for line := v.line(v.t); line != "PONG"; line = v.line(v.t) {
		refused += line
	}
	if refused != "" {
		v.t.Logf("SUB %s: %s", subject, refused)
	}
	return refused
}

// wantError checks that the next line is an -ERR that contains all the given texts.
func (v *userClient) wantError(wants ...string) {
	v.t.Helper()
	wantContains(v.t, "told", v.line(v.t), append(wants, "-ERR")...)
}

// wantDelivery publishes on the subject and checks that the status is the client's next
// message.
func (d directoryFixture) wantDelivery(v *userClient, subject string) {
	d.t.Helper()
	publishTexts(d.t, d.s, subject, "hi")
	v.wantStatus(subject)
}

// wantStatus checks that the client's next message is the status "hi".
func (v *userClient) wantStatus(subject string) {
	v.t.Helper()
	wantContains(v.t, "delivery", v.line(v.t), "MSG "+subject+" ")
	v.skipPayload()
}

func (v *userClient) skipPayload() {
	v.t.Helper()
	for !strings.Contains(v.line(v.t), `"text":"hi"`) {
	}
}

// wantUnreportedEnd publishes until the client's subscription ends. An idle one would take up to a minute.
func (d directoryFixture) wantUnreportedEnd(v *userClient, subject string) {
	d.t.Helper()
	var line string
	testkit.Eventually(d.t, "the subscription ends", func() bool {
		publishTexts(d.t, d.s, subject, "hi")
		if line = v.line(d.t); !strings.Contains(line, "MSG "+subject+" ") {
			return true
		}
		v.skipPayload()
		return false
	})
	wantContains(d.t, "told", line, "-ERR", subject, "has ended")
}

func (v *userClient) mustSubscribe(subject string) {
	v.t.Helper()
	testkit.Eventually(v.t, "SUB "+subject+" succeeds", func() bool { return v.subscribe(subject) == "" })
}
