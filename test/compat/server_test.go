//go:build compat

package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// node is a data directory with fixed addresses, served by one binary at a time.
type node struct {
	dir, httpAddr, natsAddr string

	bin    string // of the running process, or the last one
	cmd    *exec.Cmd
	log    *logtest.Log
	exited chan struct{}
}

func newNode(t *testing.T) *node {
	return &node{dir: t.TempDir(), httpAddr: addresstest.Free(t), natsAddr: addresstest.Free(t)}
}

// start runs `bin serve` on the node and waits until it is ready.
func (n *node) start(t *testing.T, bin string, flags ...string) *node {
	t.Helper()
	n.launch(t, bin, flags...)
	n.awaitReady(t)
	return n
}

// launch is start without the wait. The process is killed when the test ends.
func (n *node) launch(t *testing.T, bin string, flags ...string) {
	t.Helper()
	ctx := t.Context()
	if deadline, ok := t.Deadline(); ok { // a test that times out runs no cleanup
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-5*time.Second))
		t.Cleanup(cancel)
	}
	if !slices.Contains(flags, "--config") {
		flags = append([]string{"--config", tempFile(t, "statuswire.conf", freeListeners(bin))}, flags...)
	}
	log, exited := &logtest.Log{}, make(chan struct{})
	cmd := exec.CommandContext(ctx, bin, append([]string{"serve", "--data", n.dir, "--http", n.httpAddr, "--nats-listen", n.natsAddr}, flags...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), log, log
	testkit.Must(t, cmd.Start())
	go func() {
		_ = cmd.Wait() // stop checks the exit code
		close(exited)
	}()
	n.bin, n.cmd, n.log, n.exited = bin, cmd, log, exited
	t.Cleanup(func() {
		<-exited
		if t.Failed() {
			t.Logf("log of %s:\n%s", cmd, log)
		}
	})
}

// freeListeners returns the settings that move a binary's private listeners to free ports.
func freeListeners(bin string) string {
	const metrics, admin = "metrics: \"127.0.0.1:0\"\n", "admin_http: \"127.0.0.1:0\"\n"
	i := slices.IndexFunc(releases, func(r *release) bool { return filepath.Base(filepath.Dir(bin)) == r.Commit })
	switch {
	case i < 0 || releases[i].atLeast("0.3"):
		return metrics + admin
	case releases[i].atLeast("0.2"):
		return metrics
	}
	return "\n"
}

func (n *node) awaitReady(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "the server to be ready", func() bool {
		select {
		case <-n.exited:
			t.Fatalf("%s: %s", n.cmd, n.cmd.ProcessState)
		default:
		}
		res, err := http.Get("http://" + n.httpAddr + "/readyz")
		if err != nil {
			return false
		}
		res.Body.Close()
		_, err = os.Stat(filepath.Join(n.dir, "endpoints.json"))
		return res.StatusCode == http.StatusOK && err == nil
	})
}

// stop terminates the process and requires a clean exit.
func (n *node) stop(t *testing.T) {
	t.Helper()
	n.terminate(t)
	if !n.cmd.ProcessState.Success() {
		t.Fatalf("%s: %s", n.cmd, n.cmd.ProcessState)
	}
}

// terminate shuts the process down as a service manager does.
func (n *node) terminate(t *testing.T) {
	t.Helper()
	testkit.Must(t, n.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-n.exited:
	case <-time.After(testkit.WaitLimit):
		t.Fatalf("%s ignores SIGTERM", n.cmd)
	}
}

// cli runs a command of the node's binary on its data directory and returns the output.
func (n *node) cli(t *testing.T, args ...string) string {
	t.Helper()
	out, err := output(n.dir, n.bin, append(args, "--data", n.dir)...)
	testkit.Must(t, err)
	return strings.TrimSpace(out)
}

func (n *node) token(t *testing.T, user string) string {
	t.Helper()
	return n.cli(t, "token", "--user", user)
}

// copyKeys gives the node the keys of another one.
func (n *node) copyKeys(t *testing.T, from *node) {
	t.Helper()
	_, err := output(n.dir, "cp", "-Rp", filepath.Join(from.dir, "keys"), ".")
	testkit.Must(t, err)
}

// connect logs in over NATS with a key in the data directory.
func (n *node) connect(t *testing.T, key string, opts ...nats.Option) jetstream.JetStream {
	t.Helper()
	return connectTo(t, n.natsAddr, n.dir, key, opts...)
}

func connectTo(t *testing.T, servers, dir, key string, opts ...nats.Option) jetstream.JetStream {
	t.Helper()
	login, err := nats.NkeyOptionFromSeed(filepath.Join(dir, "keys", key+".nk"))
	testkit.Must(t, err)
	nc, err := nats.Connect(servers, append([]nats.Option{login, nats.NoReconnect(), nats.Timeout(testkit.WaitLimit)}, opts...)...)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	return js
}

func (n *node) operator(t *testing.T) jetstream.JetStream {
	t.Helper()
	return n.connect(t, "operator", nats.CustomInboxPrefix(status.InboxOperator))
}

// dial logs in over WebSocket, as a browser does.
func (n *node) dial(token string, opts ...nats.Option) (*nats.Conn, error) {
	return nats.Connect("ws://"+n.httpAddr, append([]nats.Option{nats.Token(token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit)}, opts...)...)
}

// subscribe opens a WebSocket connection with one subscription.
func (n *node) subscribe(t *testing.T, token, subject string, opts ...nats.Option) (*nats.Conn, *nats.Subscription) {
	t.Helper()
	nc, err := n.dial(token, opts...)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	sub, err := nc.SubscribeSync(subject)
	testkit.Must(t, err)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	return nc, sub
}

// publishText publishes a status and returns its sequence.
func publishText(t *testing.T, js jetstream.JetStream, subject, text string, opts ...jetstream.PublishOpt) uint64 {
	t.Helper()
	ack, err := js.Publish(t.Context(), subject, fmt.Appendf(nil, `{"text":%q}`, text), opts...)
	testkit.Must(t, err)
	return ack.Sequence
}

// textOf returns the text of a status, or "" if the data is not one.
func textOf(data []byte) string {
	var s struct{ Text string }
	_ = json.Unmarshal(data, &s) // callers compare the text
	return s.Text
}

// awaitText reads statuses until one has the text.
func awaitText(t *testing.T, sub *nats.Subscription, text string) {
	t.Helper()
	for {
		m, err := sub.NextMsg(testkit.WaitLimit)
		if err != nil {
			t.Fatalf("waiting for %q on %s: %v", text, sub.Subject, err)
		}
		if textOf(m.Data) == text {
			return
		}
	}
}

// storedMessages returns every message of a stream, in order.
func storedMessages(t *testing.T, js jetstream.JetStream, name string) []*jetstream.RawStreamMsg {
	t.Helper()
	stream, err := js.Stream(t.Context(), name)
	testkit.Must(t, err)
	var all []*jetstream.RawStreamMsg
	state := stream.CachedInfo().State
	for seq := state.FirstSeq; uint64(len(all)) < state.Msgs; seq++ {
		m, err := stream.GetMsg(t.Context(), seq)
		if errors.Is(err, jetstream.ErrMsgNotFound) && seq < state.LastSeq {
			continue
		}
		testkit.Must(t, err)
		all = append(all, m)
	}
	return all
}

// tempFile writes a file that only its owner can read and returns its path.
func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	testkit.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// writeFile writes a file and creates its directory.
func writeFile(t *testing.T, path, text string) {
	t.Helper()
	testkit.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	testkit.Must(t, os.WriteFile(path, []byte(text), 0o600))
}

// file returns a file of the release's source tree.
func (r *release) file(t *testing.T, name string) string {
	t.Helper()
	return readFile(t, r.Source(t), name)
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	testkit.Must(t, err)
	return string(text)
}
