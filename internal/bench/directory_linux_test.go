//go:build bench

package bench_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/bench"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
)

func TestRunDirectoryMeasuresBuiltInAndPostgres(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary and takes some seconds")
	}
	t.Parallel()
	opts := bench.DirectoryOptions{Statuswire: build(t), Postgres: pgtest.Start(t).Database(t, "bench"), Conversations: 200, Users: 40, Logins: 30, AtOnce: 4, Log: t.Output()}
	report, err := bench.RunDirectory(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range report.Kinds {
		if row.Ready <= 0 || row.Before <= 0 || row.After <= 0 || row.Rate <= 0 || row.P50 <= 0 || row.P99 < row.P50 {
			t.Errorf("%+v", row)
		}
	}
	var text strings.Builder
	if err := report.Print(&text); err != nil || strings.Count(text.String(), "\n| ") != 3 {
		t.Errorf("%v: %s", err, text.String())
	}
}
