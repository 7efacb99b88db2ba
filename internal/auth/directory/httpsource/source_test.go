package httpsource_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var (
	aliceC1 = directory.Query{Conversation: "c1", User: "alice"}
	bobC1   = directory.Query{Conversation: "c1", User: "bob"}
)

func TestLookupReturnsBackendReply(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s := b.newSource()
	for q, want := range map[directory.Query]directory.Reply{
		aliceC1:              {OK: true, TTL: 10 * time.Minute},
		bobC1:                {},
		{Conversation: "c1"}: {OK: true, Categories: []status.Category{"render"}},
		{Conversation: "c2"}: {},
	} {
		if got, err := s.Lookup(t.Context(), q); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v is %+v, %v, want %+v", q, got, err, want)
		}
	}
	if ids, err := s.OfUser(t.Context(), "alice", 10); err != nil || !reflect.DeepEqual(ids, []status.ConversationID{"c1"}) {
		t.Errorf("alice has %v, %v", ids, err)
	}
	testkit.Must(t, s.Check(t.Context()))
	if b.connections != 1 {
		t.Errorf("it took %d connections", b.connections)
	}
}

func TestOfUserMaps501ToErrExternal(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	b.setHandler(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotImplemented) })
	if _, err := b.newSource().OfUser(t.Context(), "alice", 10); !errors.Is(err, directory.ErrExternal) {
		t.Errorf("got %v", err)
	}
}

// Every failure is a transient error, which neither grants nor revokes access.
func TestInvalidResponsesAreTransientErrors(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	longTimeout := b.newSource(func(o *httpsource.Options) { o.Retry = time.Hour }) // probes once, so the backend never counts as down
	shortTimeout := b.newSource(func(o *httpsource.Options) { o.Retry, o.Timeout = time.Hour, 100*time.Millisecond })
	withBody := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }
	}
	stall := func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		panic(http.ErrAbortHandler) // otherwise the response would complete normally
	}
	withStatus := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(code)
			_, _ = io.WriteString(w, `{"allowed":true}`)
		}
	}
	for name, tt := range map[string]struct {
		handler http.HandlerFunc
		want    string
	}{
		"a slow one":         {stall, "deadline"},
		"a slow body":        {func(w http.ResponseWriter, r *http.Request) { w.(http.Flusher).Flush(); stall(w, r) }, "deadline"},
		"an error":           {withStatus(http.StatusInternalServerError), "HTTP status 500"},
		"no such page":       {withStatus(http.StatusNotFound), "HTTP status 404"},
		"created":            {withStatus(http.StatusCreated), "HTTP status 201"},
		"wrong signature":    {withStatus(http.StatusUnauthorized), "check the backend's secret"},
		"a redirect":         {func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/login", http.StatusFound) }, "redirects are not followed"},
		"a page":             {withBody("<!doctype html><title>Log in</title>"), "does not have the form"},
		"nothing":            {withBody(""), "does not have the form"},
		"a slip":             {withBody(`{"allowed":"true"}`), "allowed cannot be read"},
		"too much":           {withBody(`{"allowed":true}` + strings.Repeat(" ", wire.MaxReplyBytes)), "longer than"},
		"aborted connection": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "EOF"},
		"truncated body": {func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
			_, _ = io.WriteString(w, `{"allowed":true}`)
		}, "incomplete response"},
		"oversized header": {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X", strings.Repeat("x", 1<<20)) }, "exceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			s := longTimeout
			if strings.HasPrefix(name, "a slow") {
				s = shortTimeout
			}
			b.setHandler(tt.handler)
			got, err := s.Lookup(t.Context(), aliceC1)
			if err == nil || got.OK || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hidden") {
				t.Errorf("got %+v, %v, want %q", got, err, tt.want)
			}
			if err := s.Check(t.Context()); !errors.Is(err, directory.ErrUnavailable) {
				t.Errorf("Check returned %v", err)
			}
			b.setHandler(nil)
			if got, err := longTimeout.Lookup(t.Context(), aliceC1); err != nil || !got.OK {
				t.Errorf("after it: %+v, %v", got, err)
			}
		})
	}
}

func TestUntrustedCertificateIsRejected(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s := b.newSource(func(o *httpsource.Options) { o.CAFile = "" })
	if got, err := s.Lookup(t.Context(), aliceC1); err == nil || got.OK || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("got %+v, %v", got, err)
	}
	if b.lookupCount() != 0 {
		t.Error("the request reached the backend")
	}
}

func TestCheckDetectsMissingSignatureVerification(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	b.setHandler(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"allowed":false}`) })
	if err := b.newSource().Check(t.Context()); err == nil || errors.Is(err, directory.ErrUnavailable) || !strings.Contains(err.Error(), "verify webhook-signature") {
		t.Errorf("got %v", err)
	}
}

func TestConnectionsLimitsConcurrentRequests(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s := b.newSource(func(o *httpsource.Options) { o.Connections = 3 })
	var mu sync.Mutex
	inFlight, peak := 0, 0
	b.setHandler(func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		inFlight++
		peak = max(peak, inFlight)
		mu.Unlock()
		time.Sleep(5 * time.Millisecond)
		mu.Lock()
		inFlight--
		mu.Unlock()
		_, _ = io.WriteString(w, `{"allowed":true}`)
	})
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() {
			if _, err := s.Lookup(t.Context(), directory.Query{Conversation: status.ConversationID(fmt.Sprint("c", i)), User: "alice"}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if peak != 3 {
		t.Errorf("got %d concurrent requests, want 3", peak)
	}
	block := make(chan struct{})
	b.setHandler(func(http.ResponseWriter, *http.Request) { <-block })
	for _, c := range []status.ConversationID{"c2", "c3", "c4"} {
		wg.Go(func() { _, _ = s.Lookup(t.Context(), directory.Query{Conversation: c}) })
	}
	testkit.Eventually(t, "three wait", func() bool { return b.lookupCount() == 53 })
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := s.Lookup(ctx, bobC1); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "3 requests are already in flight") {
		t.Errorf("got %v", err)
	}
	close(block)
	wg.Wait()
}

// A backend may close an idle connection just as a request is sent.
func TestLookupRetriesOnClosedIdleConnection(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s := b.newSource()
	for range 20 {
		if _, err := s.Lookup(t.Context(), aliceC1); err != nil {
			t.Fatal(err)
		}
		b.server.CloseClientConnections()
	}
}

func TestNewRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	for want, change := range map[string]func(*httpsource.Options){
		"the backend url is missing":               func(o *httpsource.Options) { o.URL = "" },
		"the url is invalid":                       func(o *httpsource.Options) { o.URL = "app.example.com/hidden" },
		"use the form":                             func(o *httpsource.Options) { o.URL = "ftp://app.example.com/hidden" },
		"contains a user or a password":            func(o *httpsource.Options) { o.URL = "https://me:hidden@app.example.com" },
		"use https, or set plain_http":             func(o *httpsource.Options) { o.URL = "http://app.example.com/hidden" },
		"secret_file is missing":                   func(o *httpsource.Options) { o.SecretFile = "" },
		"none: it cannot be read (no such":         func(o *httpsource.Options) { o.SecretFile = "none" },
		"accessible to every user of this machine": func(o *httpsource.Options) { testkit.Must(t, os.Chmod(o.SecretFile, 0o644)) },
		"ca_file: none cannot be read":             func(o *httpsource.Options) { o.CAFile = "none" },
		"timeouts are -1ns":                        func(o *httpsource.Options) { o.Timeout = -1 },
		"connections is -1: it must not be n":      func(o *httpsource.Options) { o.Connections = -1 },
	} {
		b.write("secret", secret)
		testkit.Must(t, os.Chmod(b.options().SecretFile, 0o600))
		opts := b.options()
		change(&opts)
		if _, err := httpsource.New(opts); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for _, url := range []string{"http://localhost:1", "http://[::1]:1", "https://app.example.com"} {
		if err := (httpsource.Options{URL: url, SecretFile: "s"}).Validate(); err != nil {
			t.Errorf("%s: %v", url, err)
		}
	}
	if err := (httpsource.Options{URL: "http://backend:8080", SecretFile: "s", PlainHTTP: true}).Validate(); err != nil {
		t.Error(err)
	}
}
