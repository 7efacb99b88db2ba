package postgres

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

const cleanURL = "postgres://app:s3cr%23t@db.example.com:6543/shop"

func parseSaved(t *testing.T, content string) (target, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pg.url")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return readURL(path, queryVariables)
}

func TestURLFileAcceptsCommonFormats(t *testing.T) {
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + cleanURL + "\r\n")) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	rest := strings.TrimPrefix(cleanURL, "postgres")
	for _, content := range []string{
		cleanURL, "\ufeff" + cleanURL, string(wide), "\r\n  " + cleanURL + " \r\n\r\n", `"` + cleanURL + `"`,
		"# production\n" + cleanURL + " # read only\n# postgres://old/db", "# ours\r" + cleanURL,
		"DATABASE_URL=" + cleanURL, `export DATABASE_URL="` + cleanURL + `" # why`, "DATABASE_URL = '" + cleanURL + "';", `DATABASE_URL="` + cleanURL + `"# why`,
		"KEY=\"-----BEGIN\nabc=\n-----END\"\r\nDATABASE_URL=" + cleanURL + "\r\nEMPTY=\r\n",
		"PORT=3000\nDATABASE_URL=postgres://old/db\nDATABASE_URL=" + cleanURL + "\nDIRECT_URL=postgres://other/db\nREDIS_URL=redis://cache\nuser=me",
		cleanURL + "?schema=public&connection_limit=5&pgbouncer=true&pool_timeout=10",
		"jdbc:postgresql://db.example.com:6543/shop?user=app&password=s3cr%23t&ssl=true&currentSchema=app&prepareThreshold=0&ApplicationName=x",
		"postgresql+psycopg2" + rest + "?keepalives=1", "postgresql+asyncpg" + rest + "?ssl=require", "ecto" + rest + "?ssl=false&pool_size=10",
		"postgis" + rest + "?pool=5&encoding=unicode&prepared_statements=false", "POSTGRESQL" + rest + "?serverVersion=16&charset=utf8",
	} {
		got, err := parseSaved(t, content)
		if err != nil {
			t.Errorf("%q: %v", content, err)
			continue
		}
		c := got.ConnConfig
		if s := fmt.Sprintln(c.User, c.Password, c.Host, c.Port, c.Database, c.RuntimeParams); s != "app s3cr#t db.example.com 6543 shop map[application_name:statuswire]\n" {
			t.Errorf("%q is read as %s", content, s)
		}
	}
}

func TestURLErrorsExplainCauseAndOmitPassword(t *testing.T) {
	for content, want := range map[string]string{
		"\n# nothing\n": "empty",
		"hunter2":       "no PostgreSQL URL",
		"DB_HOST=db\nDB_USER=app\nDB_PASSWORD=hunter2":                        "neither a URL alone nor the variable DATABASE_URL",
		"production:\n  adapter: postgresql\n  host: db\n  password: hunter2": "neither a URL alone nor the variable DATABASE_URL",
		"Host=db;Username=app;Password=hunter2":                               "neither a URL alone nor the variable DATABASE_URL",
		"DATABASE_URL=mysql://app:hunter2@db/shop":                            "DATABASE_URL holds no PostgreSQL URL",
		"prisma+postgres://accelerate.example.com/?api_key=hunter2":           "no PostgreSQL URL",
		"host=db user=app password=hunter2":                                   "write a URL like",
		"psql 'postgres://app:hunter2@db/shop'":                               "no PostgreSQL URL",
		"DATABASE_URL=postgres://app:hunter2@${HOST}/shop":                    "other variables",
		"A=postgres://app:hunter2@a/x\nB=postgres://app:hunter2@b/x":          "neither a URL alone nor the variable DATABASE_URL",
		"postgres://app:hunter2@a/x\npostgres://app:hunter2@b/x":              "neither a URL alone nor the variable DATABASE_URL",
		"postgres://app:12/hunter2@db/shop":                                   "percent-encode",
		"postgres://app:12?hunter2@db/shop":                                   "percent-encode",
		"postgres://app:12?hunter=2@db/shop":                                  "percent-encode",
		"postgres://app:12#hunter2@db/shop":                                   "percent-encode",
		"postgres://app:100%hunter2@db/shop":                                  "percent-encode",
		"postgres://app:hunter2@db:99999/shop":                                "port",
		"postgres://app:hunter2@db/shop?sslmode=strict":                       "sslmode must be",
		"postgres://app:hunter2@db/shop?a=1;sslmode=require":                  "separate its parameters",
		"postgres://app:hunter2@db/shop?sslrootcert=missing.pem":              "sslrootcert",
	} {
		if _, err := parseSaved(t, content); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%q: got %v, want %q", content, err, want)
		}
	}
}

func TestListenURLPrefersTheDirectVariable(t *testing.T) {
	for text, want := range map[string]string{
		"DATABASE_URL=postgres://pooler/db\nDIRECT_URL=postgres://primary/db": "postgres://primary/db",
		"DATABASE_URL=postgres://only/db\nDIRECT_URL=":                        "postgres://only/db",
	} {
		if got, err := findURL(text, listenVariables); got != want {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}
