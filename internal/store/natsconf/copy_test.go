package natsconf_test

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const purgeCheckpoints = `, "$JS.API.STREAM.PURGE.MARKS"`

// previousFile returns the nats.conf of release 0.9.
func previousFile(t *testing.T) string {
	text, err := os.ReadFile("nats-0.9.conf")
	testkit.Must(t, err)
	return string(text)
}

// edit applies replacements, each of which must match.
func edit(t *testing.T, text string, oldNew ...string) string {
	t.Helper()
	for pair := range slices.Chunk(oldNew, 2) {
		if !strings.Contains(text, pair[0]) {
			t.Fatalf("the file has no %q", pair[0])
		}
		text = strings.Replace(text, pair[0], pair[1], 1)
	}
	return text
}

func asSavedOnWindows(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") }

func TestUnchangedCopyOfPreviousFileEqualsBuiltIn(t *testing.T) {
	opts, _ := defaults(t)
	want, err := natsconf.Effective(opts)
	testkit.Must(t, err)
	for _, text := range []string{previousFile(t), asSavedOnWindows(previousFile(t))} {
		opts.Text = []byte(text)
		if got, err := natsconf.Effective(opts); err != nil || !got.Equal(want) {
			t.Errorf("%.20q: the result differs from the built-in file; error %v", text, err)
		}
	}
}

func TestCopyKeepsOperatorChanges(t *testing.T) {
	for name, c := range map[string]struct {
		text     string
		warnings int
	}{
		"built-in": {string(statuswire.DefaultNATSConfig()), 0},
		"previous": {previousFile(t), 1},
	} {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			opts, vars := defaults(t)
			opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
			opts.Text = []byte(edit(t, c.text,
				"max_pending: 64MB", "max_pending: 4MB",
				`allow: ["submit.*.*.*", "_INBOX.cli.>"`, `allow: ["submit.*.*.engine", "_INBOX.cli.>"`,
				`"admin.key.*.operator", "admin.why.operator"`, `"admin.why.operator", "$JS.API.STREAM.PURGE.STATUS"`,
				`.MARKS"] }`, `.*"] }`))
			conf, err := natsconf.Parse(opts, vars)
			testkit.Must(t, err)
			if strings.Count(log.String(), "\n") != c.warnings || conf.Server.MaxPending != 4<<20 {
				t.Errorf("max_pending %d, warnings:\n%s", conf.Server.MaxPending, &log)
			}
			if _, p, _ := conf.Pattern("service"); !p.Pub.Allow.Contains("submit.*.*.engine") || p.Pub.Allow.Contains("submit.*.*.*") {
				t.Errorf("service: %+v", p)
			}
			if _, p, _ := conf.Pattern("operator"); !p.Pub.Allow.Contains("$JS.API.STREAM.PURGE.STATUS") || p.Pub.Allow.Contains("admin.key.*.operator") {
				t.Errorf("operator: %+v", p)
			}
			testkit.Must(t, conf.CheckServer())
		})
	}
}

func TestOutdatedCopyIsRefused(t *testing.T) {
	withoutPermission := edit(t, previousFile(t), purgeCheckpoints, "")
	for name, text := range map[string]string{
		"without the permission": withoutPermission,
		"edited":                 edit(t, withoutPermission, "max_pending: 64MB", "max_pending: 4MB", "issuer: $ISSUER_KEY", ""),
		"saved on Windows":       asSavedOnWindows(withoutPermission),
		"without the export":     edit(t, previousFile(t), `{ service: "streams.*.>", accounts: [OPS] }`, ""),
	} {
		opts, vars := defaults(t)
		opts.Text = []byte(text)
		_, err := natsconf.Parse(opts, vars)
		want := fmt.Sprintf("nats.conf:%d: this is a copy", lineOf(t, text, "accounts {"))
		if err == nil || !strings.HasPrefix(err.Error(), want) || !strings.Contains(err.Error(), "keep only your own lines") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestOverlayThatNamesManyComponentsIsNoCopy(t *testing.T) {
	var users strings.Builder
	for _, name := range []string{"DIRECTORY", "KEYS", "REVOCATIONS", "AUDIT", "MARKS", "RUNS", "WEBHOOKS", "PEERS", "STATE_BACKUP"} {
		fmt.Fprintf(&users, "{ nkey: $%s_KEY, permissions: { publish: { allow: [extra] } } }\n", name)
	}
	testkit.Must(t, parse(t, []byte("accounts { STATE { users: [\n"+users.String()+"] } }")).CheckServer())
}
