package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const (
	serviceRecoveryLimit = time.Minute
	bufferedPerService   = 20
	pipelinedTimeout     = 5 * time.Second // longer than the server's login timeout
)

// serviceKeyKinds maps the name of each kind of named key to its flags for `key create`.
var serviceKeyKinds = map[string][]string{
	"named":  nil,
	"narrow": {"--category", "progress"},
	"tenant": {"--conversation", "shop-"},
}

// createServiceKeys creates a named key of each kind. It returns the inbox prefix of those and of the
// built-in key, by name.
func createServiceKeys(t *testing.T, s *statuswire) (inboxes map[string]string) {
	inboxes = map[string]string{"service": "_INBOX"}
	for key, flags := range serviceKeyKinds {
		s.run(t, append([]string{"key", "create", key, "--role", "service"}, flags...)...)
		inboxes[key] = "_INBOX_key." + key
	}
	return inboxes
}

// serviceFleet has a service for each client library and kind of key. All publish continuously.
type serviceFleet struct {
	goConns map[string]*nats.Conn // by key

	mu       sync.Mutex           // guards the fields below
	ackedAt  map[string]time.Time // by service
	failures map[string]string    // by service; only those that a service would not retry
}

// startServiceFleet returns when every service is publishing.
func startServiceFleet(t *testing.T, s *statuswire, timers serviceTimers) *serviceFleet {
	f := &serviceFleet{goConns: map[string]*nats.Conn{}, ackedAt: map[string]time.Time{}, failures: map[string]string{}}
	s.run(t, "conversation", "create", "shop-1", "--owner", "alice")
	inboxes := createServiceKeys(t, s)
	for key, inbox := range inboxes {
		s.run(t, "conversation", "create", "shop-"+key, "--owner", "alice")
		f.startGo(t, s, key, inbox, timers)
		f.startC(t, s, key, inbox, timers)
		f.startPipelined(t, s, key, inbox)
	}
	for key := range inboxes {
		start := []byte(`{"op":"start","run":"r1","timeout":"10m"}`)
		testkit.Eventually(t, "a run starts", func() bool {
			reply, err := f.goConns["service"].Request("status.shop-"+key+"._run", start, testkit.WaitLimit)
			return err == nil && status.ErrorOf(reply.Data) == nil
		})
	}
	f.startJavaScript(t, s, inboxes, timers)
	f.startHTTP(t, s)
	f.wantPublishing(t)
	return f
}

func (f *serviceFleet) record(service string, ackedAt time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ackedAt[service] = ackedAt
}

func (f *serviceFleet) fail(service, reason string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failures[service] = reason
}

// keepPublishing calls publish until the test ends.
func (f *serviceFleet) keepPublishing(t *testing.T, service string, publish func(context.Context) (acked bool)) {
	f.record(service, time.Time{})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for pause.For(t.Context().Done(), 250*time.Millisecond) {
			if publish(t.Context()) {
				f.record(service, time.Now())
			}
		}
	})
}

func (f *serviceFleet) startGo(t *testing.T, s *statuswire, name, inbox string, timers serviceTimers) {
	service := "nats.go with the key " + name
	key, err := nats.NkeyOptionFromSeed(filepath.Join(s.DataDir, "keys", name+".nk"))
	testkit.Must(t, err)
	docCodeBlock(t, "how-to/publish.md", `4222", key, nats.Name("indexer"), nats.MaxReconnects(-1))`)
	opts := []nats.Option{key, nats.Name("indexer"), nats.MaxReconnects(-1), nats.CustomInboxPrefix(inbox)}
	if timers.reconnectWait > 0 {
		// With its default timeout, nats.go often hangs up just before the server's verdict.
		opts = append(opts, nats.ReconnectWait(timers.reconnectWait), nats.Timeout(testkit.WaitLimit))
	}
	opts = append(opts, nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		if errors.Is(err, nats.ErrAuthorization) {
			f.fail(service, err.Error())
		}
	}))
	nc, err := nats.Connect(s.NATS, opts...)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	f.goConns[name] = nc
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	testkit.Must(t, err)
	f.keepPublishing(t, service, func(ctx context.Context) bool {
		_, err := publisher.Publish(ctx, "shop-1", status.Message{Category: "progress", Text: "Working"})
		if refusal, ok := errors.AsType[*status.Error](err); ok && !refusal.Retryable() {
			f.fail(service, err.Error())
		}
		return err == nil
	})
}

// startJavaScript starts one process, with a connection for each key.
func (f *serviceFleet) startJavaScript(t *testing.T, s *statuswire, inboxes map[string]string, timers serviceTimers) {
	const prefix = "nats.js with the key "
	for key := range inboxes {
		f.record(prefix+key, time.Time{})
	}
	overrides := map[string]any{"servers": s.NATS}
	if timers.reconnectWait > 0 {
		overrides["reconnectTimeWait"] = timers.reconnectWait.Milliseconds()
	}
	settings, err := json.Marshal(map[string]any{
		"snippet":   docCodeBlock(t, "how-to/publish.md", "nkeyAuthenticator("),
		"keysDir":   filepath.Join(s.DataDir, "keys"),
		"inboxes":   inboxes,
		"overrides": overrides,
	})
	testkit.Must(t, err)
	startNode(t, f.readReports(prefix), "badday-service.mjs", string(settings))
}

// readReports returns the reader of a program's output. Each line has a key's name, and a reason if
// that service was refused.
func (f *serviceFleet) readReports(prefix string) func(io.Reader) error {
	return func(output io.Reader) error {
		lines := bufio.NewScanner(output)
		for lines.Scan() {
			if key, reason, failed := strings.Cut(lines.Text(), " "); failed {
				f.fail(prefix+key, reason)
			} else {
				f.record(prefix+key, time.Now())
			}
		}
		return lines.Err()
	}
}

// buildCService compiles the service on nats.c with the options of the manual's table.
var buildCService = sync.OnceValues(func() (string, error) {
	page, err := os.ReadFile("../../docs/how-to/publish.md")
	if err != nil {
		return "", err
	}
	calls := regexp.MustCompile(`natsOptions_\w+\(.*?\)`).FindAllString(string(page), -1)
	dir, err := newBuildDir()
	if err != nil {
		return "", err
	}
	bin := filepath.Join(dir, "badday-service")
	gcc := exec.Command("gcc", "-DMANUAL_OPTIONS="+strings.Join(calls, ";"), "-o", bin, "testdata/badday-service.c", "-lnats")
	if out, err := gcc.CombinedOutput(); err != nil {
		return "", fmt.Errorf("gcc: %w; `make e2e-deps` installs gcc and libnats-dev\n%s", err, out)
	}
	return bin, nil
})

func (f *serviceFleet) startC(t *testing.T, s *statuswire, name, inbox string, timers serviceTimers) {
	const prefix = "nats.c with the key "
	f.record(prefix+name, time.Time{})
	bin, err := buildCService()
	testkit.Must(t, err)
	key, err := keys.ReadNamed(s.DataDir, name)
	testkit.Must(t, err)
	public, err := key.PublicKey()
	testkit.Must(t, err)
	file := keys.NamedFile(s.DataDir, name)
	reconnectWait := fmt.Sprint(timers.reconnectWait.Milliseconds())
	startProgram(t, f.readReports(prefix), "nats.c", exec.Command(bin, s.NATS, name, file, public, inbox, reconnectWait))
}

// startPipelined starts a service that connects for each status, so that each is the first after a login.
func (f *serviceFleet) startPipelined(t *testing.T, s *statuswire, name, inbox string) {
	service := "a client that does not wait for its login, with the key " + name
	client := newPipelinedClient(t, s, name, inbox)
	f.keepPublishing(t, service, func(context.Context) bool {
		err := client.publish("status.shop-1.progress", pipelinedTimeout)
		if errors.Is(err, errRefused) {
			f.fail(service, err.Error())
		}
		return err == nil
	})
}

func (f *serviceFleet) startHTTP(t *testing.T, s *statuswire) {
	const service = "HTTP with a bearer key"
	token := s.run(t, "key", "create", "web", "--role", "service", "--bearer")
	f.keepPublishing(t, service, func(ctx context.Context) bool {
		body := strings.NewReader(`{"category":"progress","text":"Working"}`)
		req, _ := http.NewRequestWithContext(ctx, http.MethodPost, s.HTTP+"/v1/conversations/shop-1/statuses", body)
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := s.client().Do(req)
		if err != nil {
			return false
		}
		res.Body.Close()
		acked := res.StatusCode < http.StatusMultipleChoices
		if !acked && res.StatusCode != http.StatusServiceUnavailable {
			f.fail(service, res.Status)
		}
		return acked
	})
}

// wantPublishing waits until every service has got another acknowledgement.
func (f *serviceFleet) wantPublishing(t *testing.T) {
	t.Helper()
	since := time.Now()
	for range time.Tick(20 * time.Millisecond) {
		f.mu.Lock()
		silent := maps.Clone(f.ackedAt)
		failures := maps.Clone(f.failures)
		f.mu.Unlock()
		maps.DeleteFunc(silent, func(_ string, ackedAt time.Time) bool { return ackedAt.After(since) })
		switch {
		case len(failures) > 0:
			t.Fatalf("services were refused: %q", failures)
		case len(silent) == 0:
			t.Logf("all services publish after %v", time.Since(since).Round(time.Millisecond))
			return
		case time.Since(since) > serviceRecoveryLimit:
			t.Fatalf("not publishing after %v: %q", serviceRecoveryLimit, slices.Sorted(maps.Keys(silent)))
		}
	}
}

// publishWhileDisconnected has nats.go buffer statuses without a reply subject. nats.js would discard them.
func (f *serviceFleet) publishWhileDisconnected(t *testing.T) {
	t.Helper()
	for key, nc := range f.goConns {
		testkit.Eventually(t, "nats.go is reconnecting", nc.IsReconnecting)
		for i := range bufferedPerService {
			payload := []string{`{"text":"buffered %d"}`, `{"text":"buffered %d","run":"r1"}`}[i%2]
			testkit.Must(t, nc.Publish("status.shop-"+key+".progress", fmt.Appendf(nil, payload, i)))
		}
	}
}

// wantBufferedStatuses checks that the statuses of publishWhileDisconnected are stored in order.
func (f *serviceFleet) wantBufferedStatuses(t *testing.T, s *statuswire) {
	t.Helper()
	js, err := jetstream.New(connectAs(t, s, "operator"), longJetStreamTimeout)
	testkit.Must(t, err)
	stream, err := js.Stream(t.Context(), "STATUS")
	testkit.Must(t, err)
	for key := range f.goConns {
		subject := jetstream.WithGetMsgSubject("status.shop-" + key + ".progress")
		next := uint64(1)
		for i := range bufferedPerService {
			var m *jetstream.RawStreamMsg
			testkit.Eventually(t, fmt.Sprintf("buffered status %d of the key %s is stored", i, key), func() bool {
				m, err = stream.GetMsg(t.Context(), next, subject)
				return err == nil
			})
			wantContains(t, "the next status of the key "+key, string(m.Data), fmt.Sprintf(`"buffered %d"`, i))
			next = m.Sequence + 1
		}
	}
}
