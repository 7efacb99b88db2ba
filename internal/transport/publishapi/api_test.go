package publishapi

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// These tests need a stream that fails on demand, or short timeouts. The route is tested with
// the real stream in test/e2e/http_publish_test.go.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const line = `{"category":"tool","text":"a"}` + "\n"

// fakeStream is an in-memory stream without deduplication.
type fakeStream struct {
	ingest.Intake // batches are tested with the real stream

	mu     sync.Mutex
	stored []Stored
	failAt int // fail once at this many stored statuses; 0 for never

	recoveredAt time.Time // from a stall
}

func (*fakeStream) Validate(_ context.Context, p ingest.Published) (*ingest.Status, *status.Error) {
	header, _ := natsproto.ParseHeader(p.Header)
	return &ingest.Status{Header: slices.Clone(header)}, nil
}

func (s *fakeStream) StoreInOrder(statuses []*ingest.Status, authorize func() *status.Error) (outcomes []ingest.Outcome) {
	refusal := authorize()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, valid := range statuses {
		if s.failAt > 0 && len(s.stored) == s.failAt {
			s.failAt = 0
			refusal = &status.Error{Code: 503, ErrCode: 10023, Description: "insufficient resources"}
		}
		if refusal != nil {
			outcomes = append(outcomes, ingest.Outcome{Err: refusal})
			continue
		}
		seq := uint64(len(s.stored) + 1)
		s.stored = append(s.stored, Stored{seq, valid.Header.Map()})
		outcomes = append(outcomes, ingest.Outcome{Ack: ingest.Ack{Sequence: seq}})
	}
	return outcomes
}

func (*fakeStream) Admit(context.Context, status.ConversationID) *status.Error { return nil }

func (s *fakeStream) CheckStall(arrivedAt time.Time) *status.Error {
	if s.recoveredAt.After(arrivedAt) {
		return status.ErrUnavailable
	}
	return nil
}

func (*fakeStream) Rejected(*status.Error)                {}
func (*fakeStream) Epoch(context.Context) (string, error) { return "e", nil }

func (s *fakeStream) all() []Stored {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.stored)
}

func (s *fakeStream) Sample(ctx context.Context, c status.ConversationID, visit func(Stored)) error {
	return s.Newest(ctx, c, 1, visit)
}

func (s *fakeStream) Newest(_ context.Context, _ status.ConversationID, n int, visit func(Stored)) error {
	all := s.all()
	for _, m := range all[max(0, len(all)-n):] {
		visit(m)
	}
	return nil
}

func TestAPI(t *testing.T) {
	dir := t.TempDir()
	set, err := keys.Create(dir + "/keys")
	testkit.Must(t, err)
	ring := keyring.New(enginetest.Connect(t, enginetest.Start(t, enginetest.OptionsIn(t, t.TempDir())), natsconf.ComponentKeys), keyring.Options{})
	auth := bearer.New(ring, bearer.Options{Keys: set, Dir: dir})
	testkit.Must(t, ring.Start(t.Context()))
	t.Cleanup(func() { testkit.Must(t, ring.Stop(context.Background())) })
	testkit.Must(t, auth.Start(t.Context()))
	token, err := keys.ReadToken(dir, "service")
	testkit.Must(t, err)

	const listenerTimeout = 300 * time.Millisecond
	// post sends a request to a new server, and checks parts of the response.
	post := func(t *testing.T, stream *fakeStream, opts Options, body io.Reader, header http.Header, want ...string) {
		t.Helper()
		mux := &httpapi.Router{}
		New(auth, stream, stream, opts).Mount(mux)
		server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute, ReadTimeout: listenerTimeout, WriteTimeout: listenerTimeout}
		serverEnd, clientEnd := net.Pipe()
		closed := make(chan struct{})
		server.ConnState = func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				close(closed)
			}
		}
		defer func() { clientEnd.Close(); <-closed }()
		go server.Serve(&singleListener{serverEnd}) // returns after it has accepted the connection
		req, err := http.NewRequest(http.MethodPost, "http://statuswire/v1/conversations/c1/statuses", body)
		testkit.Must(t, err)
		req.Header = header.Clone()
		req.Header.Set("Authorization", "Bearer "+token)
		go req.Write(clientEnd) // fails if the server stops reading
		resp, err := http.ReadResponse(bufio.NewReader(clientEnd), req)
		testkit.Must(t, err)
		defer resp.Body.Close()
		content, err := io.ReadAll(resp.Body)
		testkit.Must(t, err)
		got := fmt.Sprintf("%s, Retry-After %s, %s", resp.Status, resp.Header.Get("Retry-After"), content)
		for _, part := range want {
			if !strings.Contains(got, part) || !json.Valid(content) {
				t.Errorf("got %s, want %s", got, part)
			}
		}
	}
	ndjson := http.Header{"Content-Type": {"application/x-ndjson"}}

	for name, c := range map[string]struct {
		opts   Options
		header http.Header
		body   pacing
		want   []string
	}{
		"a stream outlives the listener's timeouts and the body timeout": {
			Options{BodyTimeout: listenerTimeout}, ndjson, pacing{[]string{line, "\n", line}, listenerTimeout + 50*time.Millisecond}, []string{"200 OK", `"stored":2`},
		},
		"an idle stream is cut off": {
			Options{IdleTimeout: 500 * time.Millisecond}, ndjson, pacing{[]string{line, line}, 2 * time.Second}, []string{"408", `"line":2,"stored":1`},
		},
		"a trickling line is cut off": {
			Options{BodyTimeout: 100 * time.Millisecond}, ndjson, pacing{append([]string{line}, strings.Split(line, "")...), 50 * time.Millisecond}, []string{"408", `"line":2,"stored":1`},
		},
		"the server's own slowness does not cut an array off": {
			Options{BodyTimeout: 100 * time.Millisecond, CheckRun: func(context.Context, status.ConversationID, status.Category, []byte) *status.Error {
				time.Sleep(time.Second) // on the fake clock
				return nil
			}}, http.Header{}, pacing{[]string{"[" + line + ",", line + ",", line + "]"}, 10 * time.Millisecond}, []string{"200 OK", `"stored":3`},
		},
		"a trickling array is cut off": {
			Options{BodyTimeout: 100 * time.Millisecond}, http.Header{}, pacing{[]string{"[" + line + ",", line + ",", line + ",", line + "]"}, 60 * time.Millisecond}, []string{"408"},
		},
		"a trickling JSON body is cut off": {
			Options{BodyTimeout: 100 * time.Millisecond}, http.Header{}, pacing{strings.Split(line, ""), 50 * time.Millisecond}, []string{"408"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				post(t, &fakeStream{}, c.opts, &pacedBody{pacing: c.body, done: t.Context().Done()}, c.header, c.want...)
			})
		})
	}

	for form, c := range map[string]struct{ body, position string }{
		"application/x-ndjson": {strings.Repeat(line, 1000), `"line":701`},
		"application/json":     {"[" + strings.Repeat(line+",", 999) + line + "]", `"index":700`},
	} {
		t.Run("a retry continues where the stream failed: "+form, func(t *testing.T) {
			stream, header := &fakeStream{failAt: 700}, http.Header{"Content-Type": {form}, "Idempotency-Key": {"k"}}
			post(t, stream, Options{}, strings.NewReader(c.body), header, "503", "Retry-After 1", c.position+`,"stored":700`)
			post(t, stream, Options{}, strings.NewReader(c.body), header, `"seq":1000`, `"stored":1000,"duplicates":700`)
		})
	}

	t.Run("a reused key with a different body is rejected", func(t *testing.T) {
		stream, header := &fakeStream{}, http.Header{"Content-Type": ndjson["Content-Type"], "Idempotency-Key": {"k"}}
		post(t, stream, Options{}, strings.NewReader(strings.Repeat(line, 1000)), header, "200 OK")
		post(t, stream, Options{}, strings.NewReader(line+"junk\n"), header, "400", "not_json", `"line":2`)
		post(t, stream, Options{}, strings.NewReader(line), header, "400", "belongs to a longer request")
	})

	t.Run("several statuses in the wrong format get a hint", func(t *testing.T) {
		for n, code := range map[int]string{2: "400", 10_000: "413"} {
			lines := strings.Repeat(line, n)
			post(t, &fakeStream{}, Options{}, strings.NewReader(lines), http.Header{}, code, "Content-Type: application/x-ndjson")
			post(t, &fakeStream{}, Options{}, strings.NewReader(strings.ReplaceAll(lines, "\n", "")), ndjson, code, "--data-binary", `"line":1`)
		}
		post(t, &fakeStream{}, Options{}, strings.NewReader(line+"}"), http.Header{}, "400", "want nothing after the object")
	})

	t.Run("a request that learns its generation after a stall must be retried", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			stream := &fakeStream{recoveredAt: time.Now().Add(time.Second)}
			opts := Options{Generation: func(status.ConversationID) string {
				time.Sleep(time.Until(stream.recoveredAt))
				return "second"
			}}
			post(t, stream, opts, strings.NewReader(line), http.Header{}, "503", "Retry-After 1")
			post(t, stream, opts, strings.NewReader(line), http.Header{}, `"seq":1,`)
		})
	})

	t.Run("a stream that began before a stall goes on", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			stream := &fakeStream{}
			opts := Options{AwaitKeys: func(context.Context) *status.Error {
				stream.recoveredAt = time.Now()
				return nil
			}}
			body := &pacedBody{pacing: pacing{[]string{line, line, line}, time.Second}, done: t.Context().Done()}
			post(t, stream, opts, body, ndjson, "200 OK", `"stored":3`)
		})
	})

	t.Run("only trace headers are passed on", func(t *testing.T) {
		stream := &fakeStream{}
		post(t, stream, Options{}, strings.NewReader(line), http.Header{"Traceparent": {"00-1-2-01"}, "Tracestate": {"a=1", "b=2"}, "Cookie": {"a=b"}}, "200 OK")
		if got := fmt.Sprint(stream.all()); got != "[{1 map[traceparent:[00-1-2-01] tracestate:[a=1,b=2]]}]" {
			t.Error(got)
		}
	})
}

// singleListener accepts one connection in memory, which lets a server run on a fake clock.
type singleListener struct{ conn net.Conn }

func (*singleListener) Addr() net.Addr { return &net.TCPAddr{} }
func (*singleListener) Close() error   { return nil }

func (l *singleListener) Accept() (conn net.Conn, _ error) {
	conn, l.conn = l.conn, nil
	if conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

// pacing describes a body whose parts arrive with pauses between them.
type pacing struct {
	parts []string
	pause time.Duration
}

type pacedBody struct {
	pacing
	done    <-chan struct{}
	started bool
}

func (b *pacedBody) Read(p []byte) (int, error) {
	if len(b.parts) == 0 {
		return 0, io.EOF
	}
	if b.started {
		select {
		case <-time.After(b.pause):
		case <-b.done:
		}
	}
	n := copy(p, b.parts[0])
	b.parts, b.started = b.parts[1:], true
	return n, nil
}

// FuzzSplitArray compares splitArray with encoding/json.
func FuzzSplitArray(f *testing.F) {
	for _, seed := range []string{`]`, ` {"a":"],\"{"} , [1,{}] ] `, `{},]`, `,]`, `{}}]`, `{}]]`, `"\\",1]`, `{"a":[}]`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, rest string) {
		body := "[" + rest
		var got, want []json.RawMessage
		_, refusal := splitArray(bufio.NewReader(strings.NewReader(body)), func(element []byte, _ int) *status.Error {
			got = append(got, element)
			if !json.Valid(element) {
				return status.ErrNotJSON
			}
			return nil
		})
		err := json.Unmarshal([]byte(body), &want)
		overLimits := len(body) > maxArrayLength || strings.Count(body, "[")+strings.Count(body, "{") > status.MaxDepth
		switch {
		case refusal != nil && err == nil && !overLimits, refusal == nil && err != nil:
			t.Fatalf("splitArray: %v, encoding/json: %v", refusal, err)
		case refusal == nil && !slices.EqualFunc(got, want, func(a, b json.RawMessage) bool { return bytes.Equal(a, b) }):
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}
