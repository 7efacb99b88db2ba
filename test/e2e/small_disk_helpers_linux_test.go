//go:build e2e || release

package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// smallDisk returns a wrapper for launchWrapped that mounts an empty file system of mib MiB on
// the streams directory. The mount is in a private namespace, so it needs no root.
func smallDisk(t *testing.T, dir string, mib int) []string {
	t.Helper()
	if out, err := exec.Command("unshare", "-Urm", "mount", "-t", "tmpfs", "none", "/mnt").CombinedOutput(); err != nil {
		t.Fatalf("this test mounts a small file system in a namespace of its own, which is refused here (%v: %s): "+
			"install util-linux, and allow user namespaces (sysctl kernel.unprivileged_userns_clone=1, "+
			"sysctl kernel.apparmor_restrict_unprivileged_userns=0; in a container --cap-add SYS_ADMIN)", err, out)
	}
	for _, name := range []string{"streams", "disk"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil && !errors.Is(err, os.ErrExist) {
			t.Fatal(err)
		}
	}
	mount := fmt.Sprintf(`mount -t tmpfs -o size=%dm,mode=700 none "$0/disk" && mount --bind "$0/disk" "$0/streams" && exec "$@"`, mib)
	return []string{"unshare", "-Urm", "sh", "-c", mount, dir}
}

// inNamespace runs a command in the server's mount namespace.
func (s *statuswire) inNamespace(t *testing.T, args ...string) {
	t.Helper()
	in := []string{"-t", strconv.Itoa(s.cmd.Process.Pid), "-U", "-m", "--preserve-credentials"}
	if out, err := exec.Command("nsenter", append(in, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("nsenter (of util-linux) %v: %v: %s", args, err, out)
	}
}

// waitForBody polls path until the response contains want.
func (s *statuswire) waitForBody(t *testing.T, path, want string) {
	t.Helper()
	var body string
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		url := s.HTTP + path
		if path == "/metrics" {
			url = s.Metrics
		}
		res, err := http.Get(url)
		if err != nil {
			continue // the server may be out of descriptors
		}
		text, err := io.ReadAll(res.Body)
		res.Body.Close()
		if body = string(text); err == nil && strings.Contains(body, want) {
			return
		}
	}
	_ = s.cmd.Process.Signal(syscall.SIGQUIT) // dumps its goroutines to the log
	select {
	case <-s.exited:
	case <-time.After(testkit.WaitLimit):
	}
	t.Fatalf("%s says %q, want %q", path, body, want)
}
