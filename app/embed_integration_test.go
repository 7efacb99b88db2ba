//go:build integration

package app_test

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

type unwrappingWriter struct{ http.ResponseWriter }

func (w unwrappingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// gzipWriter compresses whatever it gets, as the middleware of Echo, Gin and gorilla does.
type gzipWriter struct{ unwrappingWriter }

// compressAfter sets one header in advance: Echo sets only Vary.
func compressAfter(name, value string) func(http.ResponseWriter) http.ResponseWriter {
	return func(w http.ResponseWriter) http.ResponseWriter {
		w.Header().Set(name, value)
		return gzipWriter{unwrappingWriter{w}}
	}
}

func (w gzipWriter) WriteHeader(code int) {
	w.Header().Set("Content-Encoding", "gzip")
	w.ResponseWriter.WriteHeader(code)
}

// Write sends a whole gzip member, so that nothing is left to close.
func (w gzipWriter) Write(p []byte) (int, error) {
	w.Header().Set("Content-Encoding", "gzip")
	member := gzip.NewWriter(w.ResponseWriter)
	n, err := member.Write(p)
	return n, errors.Join(err, member.Flush(), member.Close())
}

func TestHandlerServesEverythingUnderPath(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		protocol string
		wrap     func(http.ResponseWriter) http.ResponseWriter
	}{
		"HTTP":          {"http", nil},
		"HTTPS":         {"https", nil},
		"HTTP2":         {"h2", nil},
		"middleware":    {"http", func(w http.ResponseWriter) http.ResponseWriter { return unwrappingWriter{w} }},
		"gzip":          {"http", compressAfter("Content-Encoding", "gzip")},
		"late gzip":     {"http", compressAfter("Vary", "Accept-Encoding")},
		"gzip in HTTP2": {"h2", compressAfter("Content-Encoding", "gzip")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startApplication(t, app.Options{}, tt.protocol, tt.wrap)
			if got := a.statuswire.Endpoints(); got != (app.Endpoints{}) {
				t.Errorf("got %+v, want no address", got)
			}
			socket, err := a.subscribe(t)
			testkit.Must(t, err)
			events := a.get(t, "/v1/conversations/c1/events", "")
			if want := tt.protocol == "h2"; events.StatusCode != http.StatusOK || (events.ProtoMajor == 2) != want {
				t.Fatalf("events: got %s in %s", events.Status, events.Proto)
			}
			a.publish(t, "Hello")
			readUntil(t, socket, "Hello")
			readUntil(t, events.Body, "Hello")
			for path, want := range map[string]string{
				"": "<title>", "/": "<title>", "/statuswire.js": "statuswire-run", "/v1/conversations/c1/history": "Hello", "/v1/conversations/c2": "err_code",
			} {
				readUntil(t, a.get(t, path, "").Body, want)
			}
			if got := a.get(t, "?a=b", "").Request.URL.RequestURI(); got != "/status/?a=b" {
				t.Errorf("the page is at %s", got)
			}

			stop(t, a.statuswire)
			readUntil(t, socket, "server_stopping")
			readUntil(t, events.Body, "event: error")
			if _, err := io.ReadAll(events.Body); err != nil {
				t.Errorf("the stream ended with %v", err)
			}
			if after := a.get(t, "/v1/conversations/c1", ""); after.StatusCode != http.StatusServiceUnavailable || after.Header.Get("Retry-After") == "" {
				t.Errorf("after Stop: got %s, %v", after.Status, after.Header)
			}
			_, err = a.statuswire.Publisher().Publish(t.Context(), "c1", status.Message{Category: "info", Text: "late"})
			if err == nil || errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "has stopped") {
				t.Errorf("a status after Stop: got %v", err)
			}
		})
	}
}

func TestHandlerLimitsEachClientAddress(t *testing.T) {
	t.Parallel()
	const events = "/v1/conversations/c1/events"
	for _, protocol := range []string{"http", "h2"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			var opts app.Options
			opts.Gateway.Limits.ConnectionsPerUser.Value = 1000
			opts.Gateway.Limits.SubscriptionChanges.Value = 10_000
			opts.Gateway.Limits.UpgradesPerAddress.Value = 10_000
			opts.Gateway.Limits.Connections.Value = 202
			opts.Gateway.CloseSpread = time.Millisecond
			a := startApplication(t, opts, protocol, nil)
			want := func(code int, peer string) *http.Response {
				t.Helper()
				response := a.get(t, events, peer)
				if response.StatusCode != code {
					body, _ := io.ReadAll(io.LimitReader(response.Body, 20))
					t.Fatalf("%s: got %s %s, want %d", peer, response.Status, body, code)
				}
				return response
			}
			first := want(http.StatusOK, "192.0.2.1:1234")
			for range 199 {
				want(http.StatusOK, "192.0.2.1") // middleware that reads a proxy's header sets no port
			}
			opens := func(peer string) func() bool { // an earlier request may still hold its slot
				return func() bool { return a.get(t, events, peer).StatusCode == http.StatusOK }
			}
			for _, peer := range []string{"192.0.2.1:1234", "192.0.2.1", "::ffff:192.0.2.1", "[::ffff:192.0.2.1]"} {
				want(http.StatusTooManyRequests, peer)
			}
			want(http.StatusOK, "192.0.2.2")
			testkit.Eventually(t, "the last slot is taken", opens("192.0.2.3"))
			want(http.StatusServiceUnavailable, "192.0.2.4")
			a.publish(t, "viewers cannot lock the application out")
			testkit.Must(t, first.Body.Close())
			testkit.Eventually(t, "a closed stream frees its slots", opens("192.0.2.1"))
		})
	}
}
