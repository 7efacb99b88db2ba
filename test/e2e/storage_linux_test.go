//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// startOnSmallDisk starts a server whose streams are on a file system of mib MiB.
func startOnSmallDisk(t *testing.T, mib int) *statuswire {
	t.Helper()
	dir := t.TempDir()
	return launchWrapped(t, smallDisk(t, dir, mib), dir).mustBeReady(t)
}

// streamsDir returns the path of the streams directory in the server's mount namespace.
func (s *statuswire) streamsDir() string {
	return filepath.Join("/proc", strconv.Itoa(s.cmd.Process.Pid), "root", s.DataDir, "streams")
}

// fillDisk fills the disk completely, and returns a function that frees the space.
func (s *statuswire) fillDisk(t *testing.T) (free func()) {
	t.Helper()
	path := filepath.Join(s.streamsDir(), "filler")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size := 1 << 20; size > 0; {
		if _, err := f.Write(make([]byte, size)); errors.Is(err, syscall.ENOSPC) {
			size /= 2
		} else if err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		if err := os.Remove(path); err != nil {
			t.Error(err)
		}
	}
}

// reconnectingService is a publisher that reconnects, and records which statuses were
// acknowledged and which were rejected.
type reconnectingService struct {
	t       *testing.T
	js      jetstream.JetStream
	acked   []string
	refused []string
}

// matchesAcked reports whether got contains all acknowledged statuses in order. A status that
// was rejected during the storage failure may also appear once, as after a lost
// acknowledgement; a retry with the same Nats-Msg-Id would not duplicate it.
func (p *reconnectingService) matchesAcked(got []string) bool {
	seen := map[string]bool{}
	rest := slices.DeleteFunc(slices.Clone(got), func(text string) bool {
		known := seen[text]
		seen[text] = true
		return !known && slices.Contains(p.refused, text)
	})
	return slices.Equal(rest, p.acked)
}

func newReconnectingService(t *testing.T, s *statuswire) *reconnectingService {
	t.Helper()
	js, err := jetstream.New(connectAs(t, s, "service", nats.ReconnectWait(50*time.Millisecond), nats.MaxReconnects(-1)))
	if err != nil {
		t.Fatal(err)
	}
	return &reconnectingService{t: t, js: js}
}

func (p *reconnectingService) publish(text string, bytes int) error {
	ctx, cancel := context.WithTimeout(p.t.Context(), 30*time.Second)
	defer cancel()
	data := fmt.Appendf(nil, `{"text":%q,"metadata":{"filler":"%s"}}`, text, strings.Repeat("x", bytes))
	_, err := p.js.Publish(ctx, "status.c1.engine", data)
	if err == nil {
		p.acked = append(p.acked, text)
	} else {
		p.refused = append(p.refused, text)
	}
	return err
}

func (p *reconnectingService) mustPublish(texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		if err := p.publish(text, 0); err != nil {
			p.t.Fatalf("publishing %q: %v", text, err)
		}
	}
}

// publishUntilRejected publishes until it gets a retryable error; a timeout fails the test. It
// waits for the readers after each status, because the server would close a reader that falls
// megabytes behind.
func (p *reconnectingService) publishUntilRejected(bytes int, readers ...*follower) error {
	p.t.Helper()
	for i := range 10_000 {
		text := fmt.Sprintf("on the edge %d, %d refused before", i, len(p.refused))
		err := p.publish(text, bytes)
		if err == nil {
			for _, f := range readers {
				f.waitForStatus(text)
			}
			continue
		}
		var api *jetstream.APIError
		if !errors.As(err, &api) || int(api.ErrorCode) != status.ErrUnavailable.ErrCode || api.Code != 503 {
			p.t.Fatalf("refused with %v, want the error 20030", err)
		}
		return err
	}
	p.t.Fatal("the disk did not fill up")
	return nil
}

// aliceToken signs a token for alice without involving the server, which may be busy.
func aliceToken(t *testing.T, s *statuswire) string {
	t.Helper()
	set, err := keys.Load(s.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	token, err := identity.Issue(set.TokenSecret, "alice", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// history fetches the stored texts of c1 over HTTP.
func (s *statuswire) history(t *testing.T) (texts []string) {
	t.Helper()
	for after := uint64(0); ; {
		part, next, more := s.historyAfter(t, after)
		texts, after = append(texts, part...), next
		if !more {
			return texts
		}
	}
}

func (s *statuswire) historyAfter(t *testing.T, after uint64) (texts []string, next uint64, more bool) {
	t.Helper()
	url := fmt.Sprintf("%s/v1/conversations/c1/history?limit=10000&after=%d", s.HTTP, after)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+aliceToken(t, s))
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	for dec := json.NewDecoder(res.Body); ; {
		var line struct {
			Status struct{ Text string }
			Error  any
			End    *struct {
				NextAfter uint64 `json:"next_after"`
				More      bool
			}
		}
		if err := dec.Decode(&line); err != nil || line.Error != nil {
			t.Fatalf("the history ends with %v, %v", err, line.Error)
		}
		if line.End != nil {
			return texts, line.End.NextAfter, line.End.More
		}
		texts = append(texts, line.Status.Text)
	}
}

// wantExactDelivery checks that the follower, subscribed from the start, received every
// acknowledged status once and in order, and was never disconnected.
func (f *follower) wantExactDelivery(service *reconnectingService) {
	f.t.Helper()
	acked := service.acked
	all := f.waitForStatus(acked[len(acked)-1])
	if got := eventTexts(all); !service.matchesAcked(got) {
		f.t.Errorf("a browser has %d statuses, want %d, in this order: %q, want %q", len(got), len(acked), got, acked)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := countEvents(f.lines, func(h followerEvent) bool { return h.Event == "disconnect" }); n > 0 {
		f.t.Errorf("a client was disconnected %d times", n)
	}
}

// wantStorageReport checks that the log and the audit log report the storage failure and the
// recovery.
func (s *statuswire) wantStorageReport(t *testing.T, cause string) {
	t.Helper()
	log := s.Log()
	if n := strings.Count(log, "a stream is not writable"); n == 0 || n > 8 {
		t.Errorf("the log says %d times that a stream is not writable", n)
	}
	if n := strings.Count(log, `msg="all streams are writable again"`); n != 1 {
		t.Errorf("the log reports recovery %d times, want 1", n)
	}
	var reasons []string
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		reasons = nil
		for _, r := range readAudit(t, s) {
			if r.Kind == "storage" {
				reasons = append(reasons, r.Reason)
			}
		}
		all := strings.Join(reasons, "; ")
		if strings.Contains(all, cause) && strings.Contains(all, "all streams are writable again") {
			return
		}
	}
	t.Errorf("the audit says %q", reasons)
}

// While the 16 MiB disk is full, publishers get an immediate error. Once space is freed, the
// server recovers without a manual restart.
func TestPublishingRecoversAfterFullDisk(t *testing.T) {
	t.Parallel()
	s := startOnSmallDisk(t, 16)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	var browsers []*follower
	for i, client := range unmodifiedClients {
		browsers = append(browsers, startFollower(t, s, s.WS, client, []string{tabID, "another-tab-6d1c1a9c7e21"}[i], "status.c1.*"))
	}
	service := newReconnectingService(t, s)
	service.mustPublish(numberedTexts("before", 20)...)

	free := s.fillDisk(t)
	service.publishUntilRejected(32<<10, browsers...)
	s.waitForBody(t, "/readyz", "not ready: ")
	s.waitForBody(t, "/readyz", "stream STATUS is not writable: no space left on device")
	s.waitForBody(t, "/healthz", "ok")
	s.waitForBody(t, "/metrics", `statuswire_nats_stream_healthy{stream="STATUS"} 0`)
	if err := service.publishUntilRejected(0); !strings.Contains(err.Error(), "no space left on device") {
		t.Errorf("the publisher got %v", err)
	}
	// New clients can still read the stored statuses.
	if got := s.history(t); !service.matchesAcked(got) {
		t.Errorf("while the disk is full %d of %d statuses can be read", len(got), len(service.acked))
	}
	// Operator changes succeed until the last allocated page is full, and then fail with the
	// cause.
	var errText string
	for i := 0; !strings.Contains(errText, "no space left on device"); i++ {
		if i == 200 {
			t.Fatalf("the operator got %q", errText)
		}
		out, err := exec.Command(s.Bin, "conversation", "create", fmt.Sprint("full-", i), "--owner", "alice", "--data", s.DataDir).CombinedOutput()
		errText = ""
		if err != nil {
			errText = string(out)
		}
	}

	free()
	s.waitForBody(t, "/readyz", "ready\n")
	service.mustPublish(numberedTexts("after", 20)...)
	s.run(t, "conversation", "create", "c2", "--owner", "alice")
	if got := s.history(t); !service.matchesAcked(got) {
		t.Errorf("of %d acknowledged statuses %d are stored", len(service.acked), len(got))
	}
	for _, f := range browsers {
		f.wantExactDelivery(service)
	}
	s.wantStorageReport(t, "no space left on device")
	if got := parseMetrics(t, metricsText(t, s))["statuswire_nats_restarts_total"]; got < 1 {
		t.Errorf("%v restarts are counted", got)
	}
}

// exhaustDescriptors prevents the server from opening more files until the returned function is
// called.
func (s *statuswire) exhaustDescriptors(t *testing.T) (free func()) {
	t.Helper()
	pid := strconv.Itoa(s.cmd.Process.Pid)
	limit := func(soft string) {
		if out, err := exec.Command("prlimit", "--pid", pid, "--nofile="+soft+":").CombinedOutput(); err != nil {
			t.Fatalf("prlimit (of util-linux): %v: %s", err, out)
		}
	}
	open, err := os.ReadDir(filepath.Join("/proc", pid, "fd"))
	if err != nil {
		t.Fatal(err)
	}
	limits, err := exec.Command("prlimit", "--pid", pid, "--nofile", "--output=SOFT", "--noheadings").Output()
	if err != nil {
		t.Fatalf("prlimit (of util-linux): %v", err)
	}
	limit(strconv.Itoa(len(open) / 2))
	return func() { limit(strings.TrimSpace(string(limits))) }
}

// While the server is out of file descriptors, publishers get an immediate error. It recovers
// when descriptors are available again.
func TestPublishingRecoversAfterDescriptorExhaustion(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	browser := startFollower(t, s, s.WS, unmodifiedClients[0], tabID, "status.c1.*")
	service := newReconnectingService(t, s)
	service.mustPublish(numberedTexts("before", 20)...)

	free := s.exhaustDescriptors(t)
	// A stream opens a new file no later than when its current block is full.
	service.publishUntilRejected(60<<10, browser)
	if err := service.publishUntilRejected(0); !strings.Contains(err.Error(), "too many open files") {
		t.Errorf("the publisher got %v", err)
	}

	free()
	s.waitForBody(t, "/readyz", "ready\n")
	service.mustPublish(numberedTexts("after", 20)...)
	browser.wantExactDelivery(service)
	if got := s.history(t); !service.matchesAcked(got) {
		t.Errorf("of %d acknowledged statuses %d are stored", len(service.acked), len(got))
	}
	s.wantStorageReport(t, "too many open files")
}

// The streams directory is deleted while the server runs. The statuses are lost, which clients
// see as a reset. The conversations are restored from memory.
func TestDeletedStreamsDirectoryIsRecreatedAndReported(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob")
	token := aliceToken(t, s)
	events := startCurl(t, s, "c1/events", token)
	service := newReconnectingService(t, s)
	service.mustPublish(numberedTexts("old", 20)...)
	id := events.expect(numberedTexts("old", 20)...)

	if err := os.RemoveAll(filepath.Join(s.DataDir, "streams")); err != nil {
		t.Fatal(err)
	}
	s.waitForBody(t, "/readyz", "it no longer exists")
	s.waitForBody(t, "/readyz", "ready\n")
	if got := s.run(t, "conversation", "show", "c1"); !strings.Contains(got, "alice") || !strings.Contains(got, "bob") {
		t.Errorf("the conversation is now %q", got)
	}
	service.acked = nil
	service.mustPublish(numberedTexts("new", 20)...)
	startCurl(t, s, "c1/events", token, "-H", "Last-Event-ID: "+id).expectReset(numberedTexts("new", 20)...)
	if log := s.Log(); !strings.Contains(log, "its stored data is lost") {
		t.Error("the log does not report the data loss")
	}
	s.wantStorageReport(t, "stream STATUS was re-created empty")

	// The re-created data must be on disk, so restart and check it.
	if err := s.Stop(); err != nil {
		t.Errorf("the end: %v", err)
	}
	again := startStatuswireIn(t, s.DataDir)
	if got := again.run(t, "conversation", "show", "c1"); !strings.Contains(got, "bob") {
		t.Errorf("after a restart the conversation is %q", got)
	}
	if got := again.history(t); !service.matchesAcked(got) {
		t.Errorf("after a restart %d of %d statuses are stored", len(got), len(service.acked))
	}
}

// The streams keep working while 270 client and service sockets compete for 128 descriptors.
func TestStreamsSurviveSocketFlood(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := launchWrapped(t, []string{"prlimit", "--nofile=128:128"}, dir).mustBeReady(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	service := newReconnectingService(t, s)
	service.mustPublish(numberedTexts("before", 20)...)
	var sockets []net.Conn
	openSockets := func(address string, n int) {
		for range n {
			// The kernel accepts all connections, even if the server cannot.
			conn, err := net.DialTimeout("tcp", address, time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			sockets = append(sockets, conn)
		}
	}
	openSockets(strings.TrimPrefix(s.HTTP, "http://"), 70)
	openSockets(strings.TrimPrefix(s.NATS, "nats://"), 200)
	for i := range 300 { // 18 MB: more than one block
		reconnects := service.js.Conn().Stats().Reconnects
		err := service.publish(fmt.Sprint("meanwhile ", i), 60<<10)
		if errors.Is(err, context.DeadlineExceeded) && service.js.Conn().Stats().Reconnects > reconnects {
			continue // idle sockets are closed after 5 s, and this publish was in flight while the streams restarted
		}
		var api *jetstream.APIError
		if err != nil && (!errors.As(err, &api) || api.Code != 503) {
			t.Fatalf("the publisher got %v", err)
		}
	}
	for _, conn := range sockets {
		_ = conn.Close()
	}
	s.waitForBody(t, "/readyz", "ready\n")
	service.mustPublish(numberedTexts("after", 20)...)
	s.run(t, "conversation", "create", "c2", "--owner", "alice")
	if got := s.history(t); !service.matchesAcked(got) {
		t.Errorf("of %d acknowledged statuses %d are stored", len(service.acked), len(got))
	}
	t.Logf("%d of 340 statuses were acknowledged", len(service.acked))
}

// The streams volume is unmounted and remounted while the server runs. The server must not
// mistake the mount point for an empty volume.
func TestServerWaitsForUnmountedVolume(t *testing.T) {
	t.Parallel()
	s := startOnSmallDisk(t, 16)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	browser := startFollower(t, s, s.WS, unmodifiedClients[0], tabID, "status.c1.*")
	service := newReconnectingService(t, s)
	service.mustPublish(numberedTexts("before", 20)...)

	s.inNamespace(t, "umount", "-l", filepath.Join(s.DataDir, "streams"))
	s.waitForBody(t, "/readyz", "it no longer exists")
	service.publishUntilRejected(0)
	if !testkit.Poll(func() bool { return strings.Contains(s.Log(), "on a different volume than at startup") }) {
		t.Fatal("the log does not report the missing volume")
	}
	if left, err := os.ReadDir(s.streamsDir()); err != nil || len(left) > 0 {
		t.Errorf("the mount point contains %v, %v", left, err)
	}

	s.inNamespace(t, "mount", "--bind", filepath.Join(s.DataDir, "disk"), filepath.Join(s.DataDir, "streams"))
	s.waitForBody(t, "/readyz", "ready\n")
	service.mustPublish(numberedTexts("after", 20)...)
	browser.wantExactDelivery(service)
	if got := s.history(t); !service.matchesAcked(got) {
		t.Errorf("of %d acknowledged statuses %d are stored", len(service.acked), len(got))
	}
}

// Startup must not require free space for the streams' maximum size, or the server would fail
// to restart after other programs use the disk.
func TestServerStartsOnDiskSmallerThanStreamLimits(t *testing.T) {
	t.Parallel()
	startOnSmallDisk(t, 64)
}

// Services connected to the node with the full disk can still publish, because the other nodes
// store the statuses. Their purges must not reach the full disk.
func TestClusterAcceptsWritesWithOneFullDisk(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	n := c.Nodes[2]
	n.run(t, "conversation", "create", "c1", "--owner", "alice")
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	n.wrapper = smallDisk(t, n.DataDir, 32)
	n.restart(t)
	service := newReconnectingService(t, n.statuswire)
	service.mustPublish("before")
	healthy := c.Nodes[0]
	newDoomedConversation(t, healthy.statuswire)
	job := startTalkingJob(t, healthy.statuswire)
	job.awaitWords(t, 3)
	free := n.fillDisk(t)
	n.awaitLog(t, "this node stores nothing until there is space")
	healthy.runWithRetry(t, status.ErrConversationNotFound, "conversation", "delete", "doomed")
	for i := range 5 { // these do not fit, and one may be rejected before the node notices
		_ = service.publish(fmt.Sprint("on the edge ", i), 50_000)
	}
	n.waitForBody(t, "/readyz", "stream STATUS is not writable")
	service.mustPublish("full 1", "full 2")
	n.run(t, "conversation", "add", "c1", "--member", "bob")
	free()
	n.waitForBody(t, "/readyz", "ready\n")
	service.mustPublish("after")
	job.wantExactText(t, n.statuswire)
}
