package natsconf_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// defaults returns options for the built-in file, and variables with new keys.
func defaults(t testing.TB) (natsconf.Options, *natsconf.Variables) {
	t.Helper()
	dir := t.TempDir()
	set, err := keys.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	vars, err := natsconf.MakeVariables(set)
	if err != nil {
		t.Fatal(err)
	}
	return natsconf.Options{
		Text: statuswire.DefaultNATSConfig(), Name: "nats.conf", StoreDir: dir, Logger: slog.New(slog.DiscardHandler),
	}, vars
}

// lineOf returns the number of the first line that contains text.
func lineOf(t *testing.T, config, text string) int {
	t.Helper()
	for i, line := range strings.Split(config, "\n") {
		if strings.Contains(line, text) {
			return i + 1
		}
	}
	t.Fatalf("nats.conf has no %q", text)
	return 0
}

func TestAllErrorsAreReportedInLineOrder(t *testing.T) {
	text := strings.NewReplacer("proxy_protocol: true", "proxy_protocl: true", "timeout: 2", "timeot: 2").Replace(string(statuswire.DefaultNATSConfig()))
	opts, vars := defaults(t)
	opts.Text = []byte(text)
	_, err := natsconf.Parse(opts, vars)
	if err == nil {
		t.Fatal("no error")
	}
	lines := strings.Split(err.Error(), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], "proxy_protocl") || !strings.Contains(lines[1], "timeot") {
		t.Errorf("errors:\n%v", err)
	}
}

func TestErrorInIncludedFileNamesThatFile(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.WriteFile(filepath.Join(dir, "extra.conf"), []byte("\n\nmax_pendng: 8MB\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	opts, vars := defaults(t)
	opts.Text = append(statuswire.DefaultNATSConfig(), "\ninclude extra.conf\n"...)
	_, err := natsconf.Parse(opts, vars)
	if err == nil || err.Error() != `extra.conf:3: unknown field "max_pendng"` {
		t.Errorf("error %v", err)
	}
}

func TestByteOrderMarkAndUnusedVariablesAreAccepted(t *testing.T) {
	text := strings.Replace("\ufeff"+string(statuswire.DefaultNATSConfig()), "$SERVICE_KEY, $OPERATOR_KEY, $VIEWER_KEY", "$OPERATOR_KEY, $VIEWER_KEY", 1)
	head, tail, _ := strings.Cut(text, "{ nkey: $SERVICE_KEY")
	_, tail, _ = strings.Cut(tail, "\n\n") // drop the rest of this user's block
	opts, vars := defaults(t)
	opts.Text = []byte(head + "\n" + tail)
	if _, err := natsconf.Parse(opts, vars); err != nil {
		t.Error(err)
	}
}

func TestServerSignalHandlingAndLoggingAreDisabled(t *testing.T) {
	opts, vars := defaults(t)
	opts.Text = append(statuswire.DefaultNATSConfig(), "\ntrace: true\n"...)
	c, err := natsconf.Parse(opts, vars)
	if err != nil {
		t.Fatal(err)
	}
	if o := c.Server; !o.NoSigs || !o.NoLog {
		t.Errorf("NoSigs %v, NoLog %v", o.NoSigs, o.NoLog)
	}
}

func TestErrorsDoNotLeakSeeds(t *testing.T) {
	opts, vars := defaults(t)
	for _, text := range []string{"x", "accounts { STATUS { users: [ $SERVICE_KEY ] } }", "authorization { token: $ISSUER_KEY }"} {
		opts.Text = []byte(text)
		_, err := natsconf.Parse(opts, vars)
		if err == nil {
			t.Fatalf("no error for %q", text)
		}
		for _, word := range strings.FieldsFunc(err.Error(), func(r rune) bool { return !('A' <= r && r <= 'Z' || '2' <= r && r <= '7') }) {
			if strings.HasPrefix(word, "SU") && len(word) > 50 || strings.HasPrefix(word, "SA") && len(word) > 50 {
				t.Errorf("error %q shows a seed", err)
			}
		}
	}
	if !slices.Contains(natsconf.Components(), natsconf.ComponentCallout) {
		t.Error("Components does not include the callout")
	}
}

func TestQueueGroupWarningCoversOnlyAllowedSubjects(t *testing.T) {
	user, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	public, err := user.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	for subjects, want := range map[string][]string{
		`"status.*.engine"`: {"status.> browsers.>"},
		`"presence.*"`:      {"presence.> browsers.>"},
		`">"`:               {"status.> browsers.>", "presence.> browsers.>"},
		`"other.>"`:         nil,
		``:                  {"status.> browsers.>", "presence.> browsers.>"}, // no allow list permits everything
	} {
		permissions := ""
		if subjects != "" {
			permissions = ", permissions: { subscribe: { allow: [" + subjects + "] } }"
		}
		var log bytes.Buffer
		opts, vars := defaults(t)
		opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
		opts.Text = []byte(strings.Replace(string(statuswire.DefaultNATSConfig()), "users: [",
			"users: [ { nkey: "+public+permissions+" }", 1))
		if _, err := natsconf.Parse(opts, vars); err != nil {
			t.Fatal(err)
		}
		for _, line := range []string{"status.> browsers.>", "presence.> browsers.>"} {
			if got := strings.Contains(log.String(), "'"+line+"'"); got != slices.Contains(want, line) {
				t.Errorf("allow list %s: warned about %s: %v: %s", subjects, line, got, log.String())
			}
		}
	}
}

func TestMissingQueueGroupDenyRuleLogsUser(t *testing.T) {
	const line = `deny: ["status.> browsers.>", "presence.> browsers.>"]`
	for i, text := range []string{
		string(statuswire.DefaultNATSConfig()),
		strings.Replace(string(statuswire.DefaultNATSConfig()), line, "", 1),
	} {
		var log bytes.Buffer
		opts, vars := defaults(t)
		opts.Text, opts.Logger = []byte(text), slog.New(slog.NewTextHandler(&log, nil))
		if _, err := natsconf.Parse(opts, vars); err != nil {
			t.Fatal(err)
		}
		service, err := vars.Key("SERVICE_KEY").PublicKey()
		if err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(log.String(), "queue groups of clients"); n != i || n > 0 && !strings.Contains(log.String(), service) {
			t.Errorf("%d warnings, want %d: %s", n, i, log.String())
		}
	}
}

func TestClusterRequiresSharedAdminImport(t *testing.T) {
	const shares = `subject: "admin.>" }, share: true }`
	unshared := strings.Replace(string(statuswire.DefaultNATSConfig()), shares, `subject: "admin.>" } }`, 1)
	clustered := "server_name: n1\ncluster { name: c, listen: 127.0.0.1:-1, " + threeRoutes + " }\n"
	for text, want := range map[string]string{unshared: "", clustered + string(statuswire.DefaultNATSConfig()): "", clustered + unshared: "needs share: true"} {
		opts, vars := defaults(t)
		opts.Text = []byte(text)
		_, err := natsconf.Parse(opts, vars)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
