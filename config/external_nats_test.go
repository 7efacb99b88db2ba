package config_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// loadBoth loads the two files from a directory that also has the files "secret" and "open".
func loadBoth(t *testing.T, settings, natsConf string) (urls []string, warnings string, err error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"statuswire.conf": settings, "nats.conf": natsConf, "secret": "hunter2\n", "open": "hunter2\n", "lines": "hunter2\nb\n"} {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	testkit.Must(t, os.Chmod(filepath.Join(dir, "open"), 0o644))
	log := &logtest.Log{}
	o, err := config.Load(config.Files{Statuswire: filepath.Join(dir, "statuswire.conf"), NATS: filepath.Join(dir, "nats.conf")}, slog.New(slog.NewTextHandler(log, nil)))
	return o.ExternalNATS.URLs, log.String(), err
}

func TestExternalNATSAcceptsURLsAsTheNATSCLIDoes(t *testing.T) {
	t.Parallel()
	want := []string{"nats://a:4222", "TLS://u:hunter2@b", "c:4222"}
	for _, urls := range []string{`["nats://a:4222", "TLS://u:hunter2@b", "c:4222"]`, `"nats://a:4222, TLS://u:hunter2@b,c:4222"`} {
		if got, _, err := loadBoth(t, "external_nats { urls: "+urls+" }", ""); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v", urls, got, err)
		}
	}
}

func TestExternalNATSMistakesAreNamed(t *testing.T) {
	t.Parallel()
	const urls = `urls: ["nats://a"], `
	for block, want := range map[string]string{
		`token_file: secret`:                                  "urls is empty",
		`urls: ["nats-leaf://u:hunter2@a:7422"]`:              "not the one for leaf nodes",
		`urls: ["nats://u:hunter2/x@a"]`:                      "percent-encode",
		`urls: ["nats://u:hunter2@a:99999"]`:                  "up to 65535",
		`urls: ["nats://a", "wss://b"]`:                       "use one kind",
		urls + `user: u`:                                      "must be set together",
		urls + `cert_file: secret`:                            "must be set together",
		urls + `token_file: secret, credentials_file: secret`: "only one of",
		urls + `token_file: missing`:                          "cannot be read",
		urls + `token_file: open`:                             "defaultMode",
		urls + `token_file: lines`:                            "on one line",
		urls + `credentials_file: secret`:                     "begins with SU",
		urls + `ca_file: secret`:                              "no PEM certificate",
		urls + `user: u, password: hunter2`:                   "password_file",
		urls + `subject_prefix: "a.>"`:                        "prefix",
		urls + `stream: Q, stream_prefix: "a b"`:              "stream_prefix",
		urls + `stream: "a.b"`:                                "stream",
		urls + `consumer: c`:                                  "stream",
	} {
		_, _, err := loadBoth(t, "\nexternal_nats { "+block+" }", "")
		if text := fmt.Sprint(err); !strings.Contains(text, want) || !strings.Contains(text, "statuswire.conf:2") || strings.Contains(text, "hunter2") {
			t.Errorf("%s: got %v, want %q with its line and without the secret", block, err, want)
		}
	}
}

func TestHandWrittenLeafNodesAreChecked(t *testing.T) {
	t.Parallel()
	const (
		cluster = `server_name: a, cluster { name: s, listen: "127.0.0.1:6222", routes: ["nats://127.0.0.1:6222", "nats://127.0.0.1:6223", "nats://127.0.0.1:6224"] }` + "\n"
		linked  = `external_nats { urls: ["nats://a"] }`

		publishes = `accounts {
			STATUS { exports: [{ service: "status.*.*", accounts: [THEIRS] }] }
			THEIRS { imports: [{ service: { account: STATUS, subject: "status.*.*" } }] } }` + "\n"
		publishesIndirectly = `accounts {
			STATUS { exports: [{ service: "status.*.*", accounts: [MIDDLE] }] }
			MIDDLE { imports: [{ service: { account: STATUS, subject: "status.*.*" }, to: "out.*.*" }], exports: [{ service: "out.>" }] }
			THEIRS { imports: [{ service: { account: MIDDLE, subject: "out.>" } }] } }` + "\n"
		reads = `accounts {
			STATUS { exports: [{ stream: "status.>", accounts: [THEIRS] }] }
			THEIRS { imports: [{ stream: { account: STATUS, subject: "status.>" } }] } }` + "\n"

		duplicates, twice, bypasses = "would store each of them again", "would be stored twice", "bypasses all permissions"
	)
	remote := func(fields string) string {
		return `leafnodes { remotes: [{ url: "nats://127.0.0.1:7422", ` + fields + ` }] }`
	}
	for name, tt := range map[string]struct{ settings, nats, err, warning string }{
		"a cluster imports statuses":         {"", cluster + publishes + remote("account: THEIRS"), duplicates, ""},
		"through another account":            {"", cluster + publishesIndirectly + remote("account: THEIRS"), duplicates, ""},
		"a cluster's remote joins STATUS":    {"", cluster + remote("account: STATUS"), duplicates, bypasses},
		"a cluster's remote joins LIMITED":   {"", cluster + remote("account: LIMITED"), duplicates, bypasses},
		"its publishes are denied":           {"", cluster + remote(`account: STATUS, deny_imports: ["status.>"]`), "", bypasses},
		"a cluster only exports statuses":    {"", cluster + reads + remote("account: THEIRS"), "", ""},
		"one node imports statuses":          {"", publishes + remote("account: THEIRS"), "", ""},
		"beside external_nats":               {linked, publishes + remote("account: THEIRS"), twice, ""},
		"one node's remote joins STATUS":     {"", remote("account: STATUS"), "", bypasses},
		"one node's remote joins OPS":        {"", remote("account: OPS"), "", bypasses},
		"a listener puts leaves into STATUS": {"", `leafnodes { port: 7422, authorization { user: u, password: p, account: STATUS } }`, "", bypasses},
		"a listener's user is in STATE":      {"", `leafnodes { port: 7422, authorization { users: [{ user: u, password: p, account: STATE }] } }`, "", bypasses},
		"a listener for another account":     {"", cluster + publishes + `leafnodes { port: 7422, authorization { user: u, password: p, account: THEIRS } }`, "", ""},
	} {
		_, warnings, err := loadBoth(t, tt.settings, tt.nats)
		if text := fmt.Sprint(err); (err != nil) != (tt.err != "") || err != nil && !(strings.Contains(text, tt.err) && strings.Contains(text, "external_nats") && strings.Contains(text, "nats.conf:")) {
			t.Errorf("%s: got the error %v, want %q", name, err, tt.err)
		}
		if warned := strings.Contains(warnings, bypasses) && strings.Contains(warnings, "external_nats"); warned != (tt.warning != "") {
			t.Errorf("%s: got the warnings %q, want %q", name, warnings, tt.warning)
		}
	}
}
