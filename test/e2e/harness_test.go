package e2e

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// stopTimeout is how long the server may take from SIGTERM to its exit. It is a requirement,
// not a wait limit: a supervisor would kill a slower server.
const stopTimeout = 30 * time.Second

func TestMain(m *testing.M) {
	code := m.Run()
	for dir := range buildDirs.Range {
		os.RemoveAll(dir.(string))
	}
	os.Exit(code)
}

// buildDirs has the directories of newBuildDir, as keys.
var buildDirs sync.Map

// newBuildDir creates a directory that lasts until all tests have ended.
func newBuildDir() (string, error) {
	dir, err := os.MkdirTemp("", "statuswire-test-")
	if err == nil {
		buildDirs.Store(dir, nil)
	}
	return dir, err
}

var (
	buildBinary     = buildOnce("statuswire", "github.com/statuswire/statuswire/cmd/statuswire")
	buildNATSServer = buildOnce("nats-server", "github.com/nats-io/nats-server/v2")
)

// buildOnce returns a function that builds a program at its first call, and returns its path.
func buildOnce(name, pkg string) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		dir, err := newBuildDir()
		if err != nil {
			return "", err
		}
		bin := filepath.Join(dir, name)
		if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", bin, pkg).CombinedOutput(); err != nil {
			return "", fmt.Errorf("go build: %w\n%s", err, out)
		}
		return bin, nil
	})
}

// binary returns the path of the program under test: STATUSWIRE_BIN, or a fresh build.
func binary(t testing.TB) string {
	t.Helper()
	if bin := os.Getenv("STATUSWIRE_BIN"); bin != "" {
		abs, err := filepath.Abs(bin)
		if err != nil {
			t.Fatal(err)
		}
		return abs
	}
	bin, err := buildBinary()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// statuswire is a running server.
type statuswire struct {
	Bin, DataDir   string
	HTTP, WS, NATS string // as in endpoints.json
	Metrics, Admin string
	CA             string // path of the CA certificate; "" without TLS

	cmd    *exec.Cmd
	log    fmt.Stringer
	exited chan struct{} // closed when the process exits
	err    error         // result of Wait; set before exited is closed
}

// startStatuswire starts a server on free ports with an empty data directory and the given
// extra `serve` flags. It is stopped when the test ends, and its log is shown if the test
// failed.
func startStatuswire(t testing.TB, flags ...string) *statuswire {
	t.Helper()
	return startStatuswireIn(t, t.TempDir(), flags...)
}

// startStatuswireIn is like startStatuswire, but uses an existing data directory.
func startStatuswireIn(t testing.TB, dataDir string, flags ...string) *statuswire {
	t.Helper()
	return launch(t, dataDir, flags...).mustBeReady(t)
}

// mustBeReady waits until the server is ready. It also arranges to stop the server when the
// test ends, and to show its log if the test failed.
func (s *statuswire) mustBeReady(t testing.TB) *statuswire {
	t.Helper()
	t.Cleanup(func() {
		s.Stop()
		if t.Failed() {
			t.Logf("log of the server:\n%s", s.log)
		}
	})
	if err := s.waitReady(); err != nil {
		t.Fatal(err)
	}
	return s
}

// launch starts the process and does not wait for it.
func launch(t testing.TB, dataDir string, flags ...string) *statuswire {
	t.Helper()
	return launchWrapped(t, nil, dataDir, flags...)
}

// launchWrapped is like launch, but prefixes the command line with a wrapper that execs the
// server.
func launchWrapped(t testing.TB, wrapper []string, dataDir string, flags ...string) *statuswire {
	t.Helper()
	endpoints := filepath.Join(dataDir, "endpoints.json")
	if err := os.Remove(endpoints); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err) // an old file would name the addresses of an earlier server
	}
	log, err := logtest.NewPipe()
	testkit.Must(t, err)
	s := &statuswire{Bin: binary(t), DataDir: dataDir, log: log, exited: make(chan struct{})}
	// Use a fixed NATS address, so that it stays the same if the embedded server restarts.
	args := append(slices.Clone(wrapper), s.Bin, "serve", "--data", dataDir, "--http", "127.0.0.1:0", "--nats-listen", freeAddress(t))
	args = append(args, flags...)
	s.cmd = exec.Command(args[0], args[1:]...)
	s.cmd.Dir = t.TempDir() // so that no statuswire.conf is picked up
	s.cmd.Stdout, s.cmd.Stderr = log.File, log.File
	testkit.Must(t, startChild(s.cmd, func(err error) {
		s.err = err
		log.Close()
		close(s.exited)
	}))
	return s
}

// startChild starts a process that does not outlive the test binary. onExit gets the result of Wait.
func startChild(cmd *exec.Cmd, onExit func(error)) error {
	killOnTestExit(cmd)
	started := make(chan error)
	go func() { // exits with the process
		// The parent-death signal is tied to the starting thread, so keep that thread until the
		// process exits.
		runtime.LockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			onExit(cmd.Wait())
		}
	}()
	return <-started
}

// waitReady waits for endpoints.json and /readyz.
func (s *statuswire) waitReady() error {
	deadline := time.Now().Add(testkit.WaitLimit)
	for time.Now().Before(deadline) {
		select {
		case <-s.exited:
			return fmt.Errorf("statuswire serve ended: %v\n%s", s.err, s.log)
		case <-time.After(20 * time.Millisecond):
		}
		text, err := os.ReadFile(filepath.Join(s.DataDir, "endpoints.json"))
		if err != nil {
			continue
		}
		if err := json.Unmarshal(text, s); err != nil {
			return fmt.Errorf("endpoints.json: %w", err)
		}
		res, err := s.client().Get(s.HTTP + "/readyz")
		if err != nil {
			continue
		}
		res.Body.Close()
		if res.StatusCode == http.StatusOK {
			return nil
		}
	}
	return fmt.Errorf("statuswire serve was not ready after %v\n%s", testkit.WaitLimit, s.log)
}

// client returns a new HTTP client that trusts the server's certificate and keeps no
// connections open.
func (s *statuswire) client() *http.Client {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: s.roots()}}}
}

// get returns the response's status and body, or 0 and the error text if the request fails.
func (s *statuswire) get(t testing.TB, path, token string) (code int, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.HTTP+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	client := s.client()
	client.Timeout = 20 * time.Second
	res, err := client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(text)
}

// roots returns the CA pool for the server's certificate, or nil for the system's.
func (s *statuswire) roots() *x509.CertPool {
	if s.CA == "" {
		return nil
	}
	pool := x509.NewCertPool()
	if text, err := os.ReadFile(s.CA); err == nil { // otherwise the empty pool trusts nothing
		pool.AppendCertsFromPEM(text)
	}
	return pool
}

// Stop sends SIGTERM and waits for the exit. After stopTimeout it kills the server and returns
// an error. It may be called more than once.
func (s *statuswire) Stop() error {
	s.cmd.Process.Signal(syscall.SIGTERM) // fails if it has already exited
	select {
	case <-s.exited:
		return s.err
	case <-time.After(stopTimeout):
		s.Kill()
		return fmt.Errorf("statuswire serve did not end within %v of SIGTERM", stopTimeout)
	}
}

// Kill kills the server, to simulate a crash.
func (s *statuswire) Kill() {
	s.cmd.Process.Kill() // fails if it has already exited
	<-s.exited
}

// Log returns the server's output so far.
func (s *statuswire) Log() string { return s.log.String() }

// logWithBanner waits for the start banner, which may follow the first successful /readyz.
func (s *statuswire) logWithBanner(t testing.TB) string {
	t.Helper()
	testkit.Eventually(t, "the banner is printed", func() bool { return strings.Contains(s.Log(), "\nready\n") })
	return s.Log()
}

// run runs a CLI command that must succeed, with the server's data directory, and returns its
// trimmed standard output.
func (s *statuswire) run(t testing.TB, args ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), s.Bin, append(args, "--data", s.DataDir)...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		t.Fatalf("statuswire %s: %v\n%s%s", strings.Join(args, " "), err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String())
}

// launchWithFileLimit launches a server that may open n files.
func launchWithFileLimit(t *testing.T, n int, flags ...string) *statuswire {
	t.Helper()
	return launchWrapped(t, []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, n), "sh"}, t.TempDir(), flags...)
}

// freeAddress reserves an address in advance. The server must know a page's origin before the
// page exists, and a cluster node must restart on the same address.
func freeAddress(t testing.TB) string {
	t.Helper()
	return addresstest.Free(t)
}

// writeConfig writes a configuration file and returns its name.
func writeConfig(t testing.TB, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "test.conf")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// signedToken signs the claims with the server's token secret, adding an expiry in one hour.
func signedToken(t *testing.T, s *statuswire, claims jwt.MapClaims) string {
	t.Helper()
	secret, err := os.ReadFile(filepath.Join(s.DataDir, "keys", "token.secret"))
	if err != nil {
		t.Fatal(err)
	}
	claims["exp"] = time.Now().Add(time.Hour).Unix()
	if _, isSet := claims["iat"]; !isSet { // nil leaves it out
		claims["iat"] = time.Now().Unix()
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(strings.TrimSpace(string(secret))))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func lastLines(text string, count int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-count):], "\n")
}
