//go:build bench

package bench_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRunPagesMeasuresEveryRowAndProfiles(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary and takes some seconds")
	}
	t.Parallel()
	all := bench.DefaultPages()
	opts := bench.PagesOptions{
		Statuswire: build(t), Servers: all.Servers, Rows: all.Rows,
		Last: 20, Statuses: 25, Single: 2, Crowd: 4, Reloaded: 2, Reloads: 1, LargeConversations: 3, LargeStatuses: 100,
		ProfileRow: "crowd", ProfileFile: filepath.Join(t.TempDir(), "cpu.pprof"), ProfileTime: time.Second, Log: t.Output(),
	}
	report, err := bench.RunPages(t.Context(), opts)
	testkit.Must(t, err)
	var text strings.Builder
	testkit.Must(t, report.Print(&text))
	const header, figures = 2, 9
	if strings.Count(text.String(), "\n") != header+figures {
		t.Errorf("want %d figures:\n%s", figures, &text)
	}
	if profile, err := os.ReadFile(opts.ProfileFile); len(profile) == 0 {
		t.Errorf("no profile: %v", err)
	}
}
