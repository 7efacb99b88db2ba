//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// limitFileSize makes the server's writes fail beyond an offset, until lift is called.
func (s *statuswire) limitFileSize(t *testing.T, bytes int64) (lift func()) {
	t.Helper()
	var before unix.Rlimit
	pid := s.cmd.Process.Pid
	testkit.Must(t, unix.Prlimit(pid, unix.RLIMIT_FSIZE, nil, &before))
	testkit.Must(t, unix.Prlimit(pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: uint64(bytes), Max: before.Max}, nil))
	return func() { _ = unix.Prlimit(pid, unix.RLIMIT_FSIZE, &before, nil) } // fails if the server has exited
}

// A purge whose tombstones are written in part deadlocks nats-server 2.15.3 and 2.15.4. A version
// without that fault passes by recovering.
func TestServerRecoversFromDiskThatFillsDuringPurge(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	kept, doomed := newHTTPPublisher(t, s, "kept"), newHTTPPublisher(t, s, "doomed")
	kept.wantPostCode(t, 200, `{"category":"engine","text":"before"}`)
	for i := range 100 {
		doomed.wantPostCode(t, 200, fmt.Sprintf(`{"category":"engine","text":%q}`, strings.Repeat("x", 1000+i)))
	}
	block, err := os.Stat(filepath.Join(s.DataDir, "streams/jetstream/STATUS/streams/STATUS/msgs/1.blk"))
	testkit.Must(t, err)
	lift := s.limitFileSize(t, block.Size()+100)
	operator := connectAs(t, s, "operator")
	testkit.Must(t, operator.PublishRequest("admin.conversation.delete", operator.NewInbox(), []byte(`{"id":"doomed"}`)))
	s.waitForBody(t, "/readyz", "is not writable")
	lift()

	said := map[string]string{} // by path
	ready, exited := false, false
	for deadline := time.Now().Add(4 * time.Minute); !ready && !exited; {
		for _, path := range []string{"/healthz", "/readyz"} {
			code, body := tryGet(s.HTTP + path)
			if strings.Contains(body, "the store is stuck") {
				said[path] = body
			}
			ready = code == http.StatusOK
		}
		select {
		case <-s.exited:
			exited = true
		case <-time.After(50 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			s.Kill()
			t.Fatal("the server has neither recovered nor exited")
		}
	}
	if exited {
		if code := s.cmd.ProcessState.ExitCode(); code != 1 || len(said) != 2 {
			t.Errorf("the exit code is %d, after %q", code, said)
		}
		wantContains(t, "the log", s.Log(), "the store is stuck, although the disk works")
		wantContains(t, "the log", s.Log(), "(*fileStore).PurgeEx")
		kept.s = startStatuswireIn(t, s.DataDir)
	}
	kept.wantPostCode(t, 200, `{"category":"engine","text":"after"}`)
	kept.wantTexts(t, "before", "after")
}

// tryGet returns the code 0 if the server does not reply.
func tryGet(url string) (code int, body string) {
	reply, err := (&http.Client{Timeout: testkit.WaitLimit}).Get(url)
	if err != nil {
		return 0, ""
	}
	defer reply.Body.Close()
	text, _ := io.ReadAll(reply.Body) // a part is good enough
	return reply.StatusCode, string(text)
}
