package config_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/config"
)

func TestDatabaseURLFromEnv(t *testing.T) {
	parse := func(settings string) (string, error) {
		o, err := config.Parse("a.conf", []byte("directory {\nkind: postgres\naccess: q\n"+settings+"\n}"))
		return o.Directory.Postgres.URL, err
	}
	for _, url := range []string{
		"postgres://app:hunter2@127.0.0.1:5432/shop?schema=public&sslmode=disable",
		"postgres://app:hunter2,;$x'y@[::1]:5432/shop",
	} {
		t.Setenv("DATABASE_URL", url)
		if got, err := parse("url: $DATABASE_URL"); err != nil || got != url {
			t.Errorf("%s: got %q, %v", url, got, err)
		}
		for _, settings := range []string{"url_file: $DATABASE_URL", "url: $DATABASE_URL\nlisten: c\nlisten_url_file: $DATABASE_URL"} {
			if _, err := parse(settings); err == nil || strings.Contains(err.Error(), "hunter") || strings.Contains(err.Error(), "shop") {
				t.Errorf("%s with %s: %v", settings, url, err)
			}
		}
	}
	t.Setenv("DATABASE_URL", "mysql://app:hunter2@127.0.0.1/shop")
	if _, err := parse("url: $DATABASE_URL"); err == nil || !strings.Contains(err.Error(), "no PostgreSQL URL") || strings.Contains(err.Error(), "hunter") {
		t.Errorf("got %v", err)
	}
}

func TestTokenDirectorySettings(t *testing.T) {
	t.Parallel()
	o, err := config.Parse("a.conf", []byte(`directory { kind: token, claim: "https://example.com/rooms", custom_categories: [billing], allow_all: true }`))
	if token := o.Directory.Token; err != nil || token.Claim != "https://example.com/rooms" || len(token.Categories) != 1 || !token.AllowAll {
		t.Errorf("got %+v, error %v", token, err)
	}
	for text, want := range map[string]string{
		"directory { claim: rooms }":                            "directory.claim",
		"directory { kind: token, claim: exp }":                 "directory.claim",
		`directory { kind: token, custom_categories: ["a.b"] }`: `bad category "a.b"`,
		"directory { kind: token, claim: [sub, rooms] }":        "registered claim",
		`directory { kind: token, claim: [app, ""] }`:           "empty name",
		"directory { kind: token, claim: [] }":                  "a path like",
		"directory { kind: token, subject: a }":                 "directory.subject",
		"directory { kind: token }\ncallout { external: true }": "nothing verifies the claim",
	} {
		if _, err := config.Parse("a.conf", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
