package config_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const webhookSecret = "whsec_c3RhdHVzd2lyZSB0ZXN0IHNlY3JldCAxMjM0NTY3OA=="

func TestWebhooks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "statuswire.conf")
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "hook.secret"), []byte(webhookSecret), 0o600))
	testkit.Must(t, os.WriteFile(file, fmt.Appendf(nil, `webhooks: [
  { url: "https://app.example.com/hooks?key=c3RhdHVz", secret: %[1]q, events: ["run.answered"] }
  { url: "http://localhost:3000", secret: [%[1]q, "c3RhdHVz, the secret before that"] }
  { name: "jobs", url: "http://jobs.internal", plain_http: true, secret_file: "hook.secret" }
]`, webhookSecret), 0o600))
	var output bytes.Buffer
	log := slog.New(slog.NewTextHandler(&output, nil))
	o, err := config.Load(config.Files{Statuswire: file}, log)
	testkit.Must(t, err)
	if r := o.Webhooks; len(r) != 3 || output.Len() > 0 || string(r[0].Secrets[0]) != "statuswire test secret 12345678" || r[0].Events[0] != "run.answered" ||
		!strings.HasPrefix(r[0].ID(), "app-example-com-") || len(r[1].Secrets) != 2 || r[2].ID() != "jobs" || r[2].SecretFile != filepath.Join(dir, "hook.secret") {
		t.Errorf("got %#v\n%s", r, &output)
	}

	testkit.Must(t, os.Chmod(file, 0o644))
	_, err = config.Load(config.Files{Statuswire: file}, log)
	testkit.Must(t, err)
	testkit.Must(t, config.Print(&output, config.Files{Statuswire: file}))
	fmt.Fprintf(&output, "%+v", o.Webhooks)
	if text := output.String(); strings.Count(text, "other users can read") != 2 || strings.Contains(text, "c3RhdHVz") {
		t.Errorf("want two warnings and no secret:\n%s", text)
	}
}

func TestInvalidWebhooks(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{ URL, SECRET }`:                                   "it must be a list of blocks",
		`["https://a.example/c3RhdHVz"]`:                    "must be a block",
		`[{ SECRET }]`:                                      "url is missing",
		`[{ URL }]`:                                         "secret or secret_file must be set",
		`[{ URL, secret: "" }]`:                             "secret or secret_file must be set",
		`[{ URL, secret: "c3RhdHVz" }]`:                     "use at least 24",
		`[{ URL, secret: "whsec_c3RhdHVz!" }]`:              "not valid base64",
		`[{ URL, secret: 123 }]`:                            "it must be text",
		`[{ URL, secret: [] }]`:                             "no secret found",
		`[{ URL, secret_file: "` + webhookSecret + `" }]`:   "it takes the path of a file",
		`[{ URL, secrt: "` + webhookSecret + `" }]`:         `did you mean "webhooks.secret"`,
		`[{ URL, SECRET, events: ["answered"] }]`:           "expected one of run.started",
		`[{ URL, SECRET, events: [] }]`:                     "remove it to get all",
		`[{ URL, SECRET, name: "a.b" }]`:                    "the name is invalid",
		`[{ URL, SECRET, ca_file: "missing.pem" }]`:         "cannot be read",
		`[{ URL, SECRET }, { URL, SECRET }]`:                "give each its own name",
		`[{ url: "a.example/c3RhdHVz", SECRET }]`:           "the url is invalid",
		`[{ url: "https://:80/c3RhdHVz", SECRET }]`:         "the url is invalid",
		`[{ url: "https://u:c3RhdHVz@a.example", SECRET }]`: "a user or a password",
		`[{ url: "http://a.example/c3RhdHVz", SECRET }]`:    "set plain_http",
		`[{ url: "http://localhost.example", SECRET }]`:     "set plain_http",
		"[" + strings.Repeat("{ URL, SECRET }\n", 17) + "]": "at most 16",
	} {
		full := strings.NewReplacer("URL", `url: "https://a.example/c3RhdHVz"`, "SECRET", `secret: "`+webhookSecret+`"`).Replace(text)
		_, err := config.Parse("s.conf", []byte("webhooks: "+full))
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "s.conf:1: ") || !strings.Contains(got, want) || strings.Contains(got, "c3RhdHVz") {
			t.Errorf("%s: got %v, want %q and no secret", text, err, want)
		}
	}
}
