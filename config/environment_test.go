package config_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/platform/conffile"
)

func TestSecretFromEnvIsLiteral(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "inner.conf"), "token { secret: $SW_SECRET }")
	long := strings.Repeat("7", 32)
	cases := map[string]string{
		`"a b` + long + `"`: "a b" + long, `'a\n` + long + `'`: `a\n` + long, `"\"` + long + `"`: `"` + long,
		`"\q` + long + `"`: `\q` + long, "a" + long + "\r\n": "a" + long,
	}
	for _, start := range []string{"", "a#", "a #", "#", "$", "$HOME ", " a b ", "true;", "a,}", `a\n\q`, "[", `"`, "é"} {
		cases[start+long] = start + long
	}
	for value, want := range cases {
		t.Setenv("SW_SECRET", value)
		for _, text := range []string{"token { secret: $SW_SECRET }", "S: $SW_SECRET; token { secret: $S }", "include inner.conf"} {
			write(t, filepath.Join(dir, "a.conf"), text)
			o, err := config.LoadStatuswire(filepath.Join(dir, "a.conf"))
			if err != nil || string(o.Token.Issuers[0].Secret) != want {
				t.Errorf("%q in %s: got %+v, %v", value, text, o.Token.Issuers, err)
			}
		}
	}
}

func TestNATSPasswordFromEnvIsLiteral(t *testing.T) {
	for _, value := range []string{"true", "007", "5m", "a #b", "$HOME"} {
		t.Setenv("SW_SECRET", value)
		root, err := conffile.Parse([]byte("password: $SW_SECRET; routes: [$SW_SECRET]"), conffile.Options{Name: "nats.conf"})
		if err != nil || root.Get("password").Text() != value || root.Get("routes").List()[0].Text() != value {
			t.Errorf("%q: got %v, %v", value, root, err)
		}
	}
}

func TestNonSecretSettingsFromEnvAreParsed(t *testing.T) {
	for name, value := range map[string]string{"SW_N": "7", "SW_SIZE": "128KB", "SW_TIME": "90s", "SW_LIST": "[web, mobile]"} {
		t.Setenv(name, value)
	}
	o, err := config.Parse("a.conf", []byte("limits { connections_per_user: $SW_N, payload: $SW_SIZE }; token { leeway: $SW_TIME, audience: $SW_LIST }"))
	if err != nil || o.Gateway.Limits.ConnectionsPerUser.Value != 7 || o.Gateway.MaxPayloadBytes != 128<<10 ||
		o.Token.Leeway != 90*time.Second || len(o.Token.Issuers[0].Audiences) != 2 {
		t.Errorf("got %+v, %v", o, err)
	}
}

func TestErrorsOmitEnvValues(t *testing.T) {
	for value, text := range map[string]string{
		"hunter": "links: $SW_SECRET", "$hunter {": "http: $SW_SECRET", "postgres://a:hunter@127.0.0.1/b": "directory { url_file: $SW_SECRET }",
	} {
		t.Setenv("SW_SECRET", value)
		if _, err := config.Parse("a.conf", []byte(text)); err == nil || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%q in %s: %v", value, text, err)
		}
	}
}
