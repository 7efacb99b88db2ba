package httpsource_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/directorytest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	secret    = "the secret of the team, long enough"
	newSecret = "the secret of the day after, long enough"
)

// fakeBackend is a TLS backend that accepts only signed requests. Initially, alice has access
// to c1.
type fakeBackend struct {
	t      *testing.T
	server *httptest.Server
	dir    string
	log    *logtest.Log
	slow   sync.RWMutex // write-locked to block the checks for directorytest.Slow

	mu          sync.Mutex // guards the fields below
	rows        map[status.ConversationID]*row
	source      *httpsource.Source // receives notifications; may be nil
	secrets     webhook.Secrets
	inbox       *webhook.Verifier
	handler     http.HandlerFunc // overrides the default handler
	requests    []string         // request bodies
	connections int
	pair        tls.Certificate
}

// row is a conversation stored in the backend.
type row struct {
	categories []string
	members    []status.UserID
}

func newFakeBackend(t *testing.T) *fakeBackend {
	t.Helper()
	b := &fakeBackend{t: t, dir: t.TempDir(), log: &logtest.Log{}, inbox: &webhook.Verifier{}}
	b.rows = map[status.ConversationID]*row{"c1": {[]string{"render"}, []status.UserID{"alice"}}}
	b.setSecrets(secret)
	b.write("secret", secret)
	b.server = httptest.NewUnstartedServer(http.HandlerFunc(b.serve))
	b.server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	b.server.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			b.set(func() { b.connections++ })
		}
	}
	b.rotateCertificate()
	b.server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (c *tls.Config, _ error) {
		b.set(func() { c = &tls.Config{Certificates: []tls.Certificate{b.pair}} })
		return c, nil
	}}
	b.server.StartTLS()
	t.Cleanup(b.server.Close)
	return b
}

// rotateCertificate gives the server a certificate from a new CA and writes the CA to ca.pem.
func (b *fakeBackend) rotateCertificate() {
	b.t.Helper()
	pair, err := tls.LoadX509KeyPair(certificatetest.New(b.t, b.dir).Write(b.t, b.t.TempDir(), "127.0.0.1"))
	testkit.Must(b.t, err)
	b.set(func() { b.pair = pair })
}

func (b *fakeBackend) write(name, text string) string {
	b.t.Helper()
	path := filepath.Join(b.dir, name)
	testkit.Must(b.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (b *fakeBackend) set(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
}

// setSecrets sets the secrets that the backend accepts.
func (b *fakeBackend) setSecrets(text string) {
	s, err := webhook.ParseSecrets([]byte(text))
	testkit.Must(b.t, err)
	b.set(func() { b.secrets = s })
}

// setHandler overrides the request handler. nil restores the default.
func (b *fakeBackend) setHandler(f http.HandlerFunc) { b.set(func() { b.handler = f }) }

// lookupCount returns the number of requests received, excluding health checks.
func (b *fakeBackend) lookupCount() (n int) {
	b.set(func() {
		for _, body := range b.requests {
			if !strings.Contains(body, "statuswire_check") {
				n++
			}
		}
	})
	return n
}

func (b *fakeBackend) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	var handler http.HandlerFunc
	var secrets webhook.Secrets
	b.set(func() { b.requests, handler, secrets = append(b.requests, string(body)), b.handler, b.secrets })
	if handler != nil {
		r.Body = io.NopCloser(bytes.NewReader(body))
		handler(w, r)
		return
	}
	if err := b.inbox.Verify(time.Now(), secrets, r.Header, body); err != nil || r.Method != http.MethodPost {
		http.Error(w, "who are you", http.StatusUnauthorized)
		return
	}
	var q lookupRequest
	testkit.Must(b.t, json.Unmarshal(body, &q))
	if q.Conversation == directorytest.Slow {
		b.slow.RLock()
		defer b.slow.RUnlock()
	}
	var reply any
	b.set(func() { reply = b.reply(q) })
	_ = json.NewEncoder(w).Encode(reply) // fails only if the client is gone
}

type lookupRequest struct {
	Conversation status.ConversationID
	User         status.UserID
	Limit        int
}

// reply computes the response from the rows. b.mu must be held.
func (b *fakeBackend) reply(q lookupRequest) any {
	if q.Conversation == "" {
		ids := []status.ConversationID{}
		for id, r := range b.rows {
			if slices.Contains(r.members, q.User) && len(ids) < q.Limit {
				ids = append(ids, id)
			}
		}
		return map[string]any{"conversations": ids}
	}
	r := b.rows[q.Conversation]
	switch {
	case r == nil || q.User != "" && !slices.Contains(r.members, q.User):
		return map[string]any{"allowed": false}
	case q.User == "":
		return map[string]any{"allowed": true, "categories": append([]string{}, r.categories...)}
	}
	return map[string]any{"allowed": true, "ttl": "10m"}
}

func (b *fakeBackend) options() httpsource.Options {
	return httpsource.Options{
		URL: b.server.URL + "/private?key=hidden", SecretFile: filepath.Join(b.dir, "secret"), CAFile: filepath.Join(b.dir, "ca.pem"),
		Timeout: testkit.WaitLimit, Retry: 10 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(b.log, nil)),
	}
}

// changeRecorder collects the changes that a Source reports.
type changeRecorder chan directory.Change

func (c changeRecorder) Changed(d directory.Change) { c <- d }

// newSource returns a Source that is not yet started. On cleanup it checks that no secret was
// logged.
func (b *fakeBackend) newSource(change ...func(*httpsource.Options)) *httpsource.Source {
	b.t.Helper()
	opts := b.options()
	for _, f := range change {
		f(&opts)
	}
	s, err := httpsource.New(opts)
	testkit.Must(b.t, err)
	b.t.Cleanup(func() {
		testkit.Must(b.t, s.Stop(context.Background()))
		testkit.Must(b.t, s.Stop(context.Background()))
		for _, private := range []string{secret, newSecret, "private", "hidden"} {
			if strings.Contains(b.log.String(), private) {
				b.t.Errorf("the log has %q: %s", private, b.log)
			}
		}
	})
	return s
}

func (b *fakeBackend) startSource(change ...func(*httpsource.Options)) (*httpsource.Source, changeRecorder) {
	b.t.Helper()
	s, received := b.newSource(change...), make(changeRecorder, 100)
	testkit.Must(b.t, s.Start(b.t.Context(), received))
	testkit.Eventually(b.t, "the first probe has succeeded", func() bool { return !s.IsStarting() })
	return s, received
}

func (c changeRecorder) want(t *testing.T, want directory.Change) {
	t.Helper()
	select {
	case got := <-c:
		if got != want {
			t.Errorf("the change is %+v, want %+v", got, want)
		}
	case <-time.After(testkit.WaitLimit):
		t.Fatalf("no change %+v within %v", want, testkit.WaitLimit)
	}
}
