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
		"host=127.0.0.1 user=app password=hunter2#x",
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
	if _, err := parse("url: $DATABASE_URL"); err == nil || !strings.Contains(err.Error(), "mysql URL") || strings.Contains(err.Error(), "hunter") {
		t.Errorf("got %v", err)
	}
}
