//go:build integration

package app_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestPublishingContinuesAfterLargeRunIsDeleted(t *testing.T) {
	t.Parallel()
	const limit = 200
	var opts app.Options
	opts.Engine.Retention.MaxPerSubject = limit
	s := startRunsServer(t, opts)
	s.service.client.Timeout = testkit.WaitLimit
	s.service.want(t, "PUT /c/runs/job", `{}`, 200, "")
	large := fmt.Sprintf(`{"category":"tool","run":"job","text":"x","data":{"filler":%q}}`, strings.Repeat("x", 60_000))
	for i := range 150 {
		if i == 1 || i == 2 { // both are in the first block
			s.service.want(t, "POST /c/statuses", fmt.Sprintf(`{"category":"tool","text":"kept %d"}`, i), 200, "")
		}
		s.service.want(t, "POST /c/statuses", large, 200, "")
	}
	s.service.want(t, "POST /c/runs/job/end", `{"state":"completed"}`, 200, "")
	s.bearerKey(t, "shop", `"manage_conversations":true`).want(t, "DELETE /c/runs/job", "", 200, "")
	testkit.Eventually(t, "the first block is compacted to its end", func() bool { return blockBytes(t, s.dataDir, "STATUS") < 60_000 })
	s.alice.want(t, "GET /c", "", 200, "kept 2")

	for i := 0; i < limit+3 && !t.Failed(); i++ {
		s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"later"}`, 200, "")
	}
	history := s.alice.want(t, "GET /c/history?after=0&limit=1000", "", 200, "")
	if n := strings.Count(history, `"later"`); n != limit || strings.Contains(history, "kept") {
		t.Errorf("the history has %d new statuses, want %d and no older ones", n, limit)
	}
}

// blocksDir returns the directory with the message blocks of STATUS or RUNS.
func blocksDir(dataDir, stream string) string {
	account := map[string]string{"STATUS": "STATUS", "RUNS": "STATE"}[stream]
	return filepath.Join(datadir.DefaultStore(dataDir), "jetstream", account, "streams", stream, "msgs")
}

// blockBytes returns the size of a stream's first block.
func blockBytes(t *testing.T, dataDir, stream string) int64 {
	t.Helper()
	info, err := os.Stat(filepath.Join(blocksDir(dataDir, stream), "1.blk"))
	testkit.Must(t, err)
	return info.Size()
}
