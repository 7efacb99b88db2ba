//test:tier release
//test:group bench

package bench_test

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/bench"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// It is not parallel, because its workloads fill the processors.
func TestRecordProfilesCoversEachWorkload(t *testing.T) {
	dir := t.TempDir()
	testkit.Must(t, bench.RecordProfiles(t.Context(), bench.ProfileOptions{Statuswire: build(t), Dir: dir, Duration: time.Second, Log: t.Output()}))
	for name, pkg := range map[string]string{"private": "broadcaster", "broadcast": "fanout", "http": "publishapi", "tokens": "internal/runs", "logins": "clientconn"} {
		file, err := os.Open(filepath.Join(dir, name+".pprof"))
		testkit.Must(t, err)
		defer file.Close()
		r, err := gzip.NewReader(file)
		testkit.Must(t, err)
		if profile, err := io.ReadAll(r); err != nil || !strings.Contains(string(profile), pkg) {
			t.Errorf("%s: %v; no samples in %s", name, err, pkg)
		}
	}
}
