package config_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/config"
)

func TestLastValueWinsAcrossFileEncodings(t *testing.T) {
	t.Chdir(t.TempDir())
	utf16 := func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" }
	write(t, "base.conf", utf16("http: \"127.0.0.1:1\"\r\n\r\nlimits { categories: 7 }\r\n"))
	write(t, "statuswire.conf", "\ufeffinclude \"base.conf\"\r\nhttp: \"127.0.0.1:2\"\r\nHTTP: \"127.0.0.1:3\"\r\n")
	write(t, "more.conf", "\ufeff{ \"max_pending\": 2MB }")
	write(t, "nats.conf", utf16("include more.conf\r\nmax_pending: 4MB\r\n"))
	o, err := config.Load(config.Files{}, nil)
	if err != nil || o.HTTP != "127.0.0.1:3" || o.Gateway.Limits.Categories.Value != 7 {
		t.Errorf("http %q, %v", o.HTTP, err)
	}
	var out strings.Builder
	if err := config.Print(&out, config.Files{}); err != nil || !strings.Contains(out.String(), "\nmax_pending: 4194304\n") {
		t.Errorf("%v:\n%s", err, &out)
	}
}

func TestPrintMasksSecrets(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TEST_ISSUER", "hunter2")
	write(t, "statuswire.conf", "token { secret: hunter2, issuer: $TEST_ISSUER }\ndirectory { url: \"https://h/x?key=hunter2\" }")
	write(t, "nats.conf", `PW: hunter2
jetstream { key: hunter2 }
leafnodes { remotes: [{ credentials: hunter2 }] }
server_tags: ["eyJhbGciOiJIUzI1NiJ9.e30.hunter2", "-----BEGIN PRIVATE KEY-----\nhunter2", "user=a password = hunter2"]
cluster { authorization { user: r, password: $PW }, routes: ["nats://r:hunter2@a:6222"] }`)
	var out strings.Builder
	if err := config.Print(&out, config.Files{}); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{"hunter2": false, `"nats://***@a:6222"`: true, "nkey: $SERVICE_KEY": true, `http: "127.0.0.1:8080"`: true} {
		if strings.Contains(out.String(), text) != want {
			t.Errorf("contains %s: %v", text, !want)
		}
	}
}
