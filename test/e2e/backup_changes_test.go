//go:build e2e

package e2e

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func incompressible(n int) string {
	data := make([]byte, n/4*3)
	rand.Read(data)
	return base64.RawURLEncoding.EncodeToString(data)
}

// backUpWhile takes a backup, and calls change when the download has received its first piece.
func backUpWhile(t *testing.T, s *statuswire, change func()) (path string) {
	var file bytes.Buffer
	once := sync.OnceFunc(change)
	client := backup.NewClient(connectAs(t, s, "operator", nats.CustomInboxPrefix(status.InboxOperator)), "operator")
	testkit.Must(t, client.Take(t.Context(), &file, func(string, int64) { once() }))
	path = filepath.Join(t.TempDir(), "backup")
	testkit.Must(t, os.WriteFile(path, file.Bytes(), 0o600))
	return path
}

func TestBackupIncludesConcurrentRunChanges(t *testing.T) {
	t.Parallel()
	s := startWithSettings(t, "runs { text: 64MB }\nretention { max_bytes: 1MB }")
	p := newHTTPPublisher(t, s, "c1")
	p.mustRun(t, "PUT", "large", "") // more than a snapshot reads ahead
	var lines strings.Builder
	for range 300 {
		lines.WriteString(deltaOf("large", incompressible(60_000)) + "\n")
	}
	p.wantPostCode(t, 200, lines.String(), ndjsonType)
	for _, run := range []string{"asks", "ends"} {
		p.mustRun(t, "PUT", run, "")
		p.wantPostCode(t, 200, deltaOf(run, "Do "))
	}
	s.run(t, "restore", "--replace", backUpWhile(t, s, func() {
		p.mustRun(t, "PUT", "asks/questions/q", `{"text":"Go?"}`)
		p.wantPostCode(t, 200, deltaOf("ends", "NOT delete"))
		p.mustRun(t, "POST", "ends/end", `{"state":"completed"}`)
	}))
	for run, want := range map[string]string{"asks": "failed Do ", "ends": "completed Do NOT delete"} {
		if got := p.mustRun(t, "GET", run, ""); fmt.Sprint(got.State, " ", got.Parts["a"]) != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}
