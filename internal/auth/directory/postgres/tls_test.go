package postgres

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// describeAttempts returns text such as "db:verified localhost:unverified localhost:plain".
func describeAttempts(t target) string {
	var all []string
	for _, a := range t.attempts() {
		switch c := a.TLSConfig; {
		case c == nil:
			all = append(all, a.Host+":plain")
		case !c.InsecureSkipVerify && c.ServerName == a.Host:
			all = append(all, a.Host+":verified")
		default:
			all = append(all, a.Host+":unverified")
		}
	}
	return strings.Join(all, " ")
}

func TestRemoteHostIsVerifiedUnlessSSLModeIsSet(t *testing.T) {
	home := t.TempDir()
	services := "[bare]\nhost=db\n[lenient]\nhost=db\nsslmode=prefer\n"
	if err := os.WriteFile(filepath.Join(home, ".pg_service.conf"), []byte(services), 0o600); err != nil {
		t.Fatal(err)
	}
	const byDefault = "sslmode=verify-full, the default"
	for _, c := range []struct{ url, environment, attempts, mode string }{
		{"postgres://app:secret@db/shop", "", "db:verified", byDefault},
		{"postgres://192.0.2.1/shop", "", "192.0.2.1:verified", byDefault},
		{"postgres://[2001:db8::1]:5432/shop", "", "2001:db8::1:verified", byDefault},
		{"postgres://localhost.example/shop", "", "localhost.example:verified", byDefault},
		{"postgresql://db/shop?schema=public&pgbouncer=true", "", "db:verified", byDefault},
		{"jdbc:postgresql://db/shop?user=app&password=secret", "", "db:verified", byDefault},
		{"postgresql+asyncpg://db/shop", "", "db:verified", byDefault},
		{"ecto://db/shop?pool_size=10", "", "db:verified", byDefault},
		{"postgis://db/shop?pool=5", "", "db:verified", byDefault},
		{"postgres://db/shop?sslnegotiation=direct", "", "db:verified", byDefault},
		{"postgres://db/shop?sslsni=0", "", "db:verified", byDefault},
		{"postgres://db,localhost,other/shop", "", "db:verified localhost:unverified localhost:plain other:verified", byDefault},
		{"postgres://localhost/shop?host=db", "", "db:verified", byDefault},
		{"postgres:///shop", "PGHOST=db", "db:verified", byDefault},
		{"postgres:///shop?service=bare", "", "db:verified", byDefault},

		{"postgres://localhost/shop", "", "localhost:unverified localhost:plain", "sslmode=prefer, the default"},
		{"postgres://[::1]/shop", "", "::1:unverified ::1:plain", "sslmode=prefer, the default"},
		{"postgres:///shop?host=/run/postgresql", "", "/run/postgresql:plain", "sslmode=prefer, the default"},

		{"postgres://db/shop?sslmode=disable", "", "db:plain", "sslmode=disable, from the URL"},
		{"postgres://db/shop?sslmode=prefer", "", "db:unverified db:plain", "sslmode=prefer, from the URL"},
		{"postgres://db/shop?sslmode=no-verify", "", "db:unverified", "sslmode=require, from the URL"},
		{"jdbc:postgresql://db/shop?ssl=true", "", "db:verified", "sslmode=verify-full, from the URL"},
		{"ecto://db/shop?ssl=false", "", "db:plain", "sslmode=disable, from the URL"},
		{"postgresql+asyncpg://db/shop?ssl=require", "", "db:unverified", "sslmode=require, from the URL"},
		{"postgres://db/shop?sslmode=require&sslaccept=strict", "", "db:verified", "sslmode=verify-full, from the URL"},
		{"postgres://db/shop?sslaccept=accept_invalid_certs", "", "db:unverified", "sslmode=require, from the URL"},
		{"postgres://db/shop", "PGSSLMODE=disable", "db:plain", "sslmode=disable, from PGSSLMODE"},
		{"postgres://db/shop?sslmode=verify-full", "PGSSLMODE=disable", "db:verified", "sslmode=verify-full, from the URL"},
		{"postgres:///shop", "PGSERVICE=lenient", "db:unverified db:plain", "sslmode=prefer, from the service file"},
	} {
		t.Run(c.url+" "+c.environment, func(t *testing.T) {
			t.Setenv("HOME", home)
			t.Setenv("PGSSLMODE", "")
			if name, value, ok := strings.Cut(c.environment, "="); ok {
				t.Setenv(name, value)
			}
			got, err := parseURL(c.url, nil)
			if err != nil {
				t.Fatal(err)
			}
			if attempts := describeAttempts(got); attempts != c.attempts || !strings.HasPrefix(got.tlsMode, c.mode) {
				t.Errorf("got %q with %q, want %q with %q", attempts, got.tlsMode, c.attempts, c.mode)
			}
		})
	}
}
