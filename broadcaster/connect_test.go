package broadcaster_test

import (
	"context"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var hello = status.Message{Category: "info", Text: "hello"}

// newProxy returns an unstarted proxy that serves s under /live. intercept reports whether it has replied.
func newProxy(t *testing.T, s *liveServer, intercept func(http.ResponseWriter, *http.Request) bool) *httptest.Server {
	forward := httputil.NewSingleHostReverseProxy(get(url.Parse(s.app.Endpoints().HTTP)))
	forward.ErrorLog = log.New(io.Discard, "", 0)
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			http.StripPrefix("/live", forward).ServeHTTP(w, r)
		}
	}))
	proxy.Config.ErrorLog = forward.ErrorLog
	t.Cleanup(proxy.Close)
	return proxy
}

func TestConnectReadsTheEnvironment(t *testing.T) {
	s := startServer(app.Options{})
	t.Cleanup(s.stop)
	proxy := newProxy(t, s, func(http.ResponseWriter, *http.Request) bool { return false })
	proxy.StartTLS()
	publish := func(url, token string, opts broadcaster.PublisherOptions) error {
		return errorOnly(get(broadcaster.ConnectWith(url, token, opts)).Publish(t.Context(), "c1", hello))
	}
	t.Setenv("STATUSWIRE_URL", proxy.URL+"/live/")
	t.Setenv("STATUSWIRE_TOKEN", s.newToken("worker")+"\r\n")
	t.Setenv("STATUSWIRE_CA_FILE", "")
	if err := publish("", "", broadcaster.PublisherOptions{}); err == nil || errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "STATUSWIRE_CA_FILE") {
		t.Errorf("with an unknown issuer: %v", err)
	}
	testkit.Must(t, publish("", "", broadcaster.PublisherOptions{HTTPClient: proxy.Client()}))

	file := filepath.Join(t.TempDir(), "ca.pem")
	testkit.Must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw}), 0o600))
	t.Setenv("STATUSWIRE_CA_FILE", file)
	testkit.Must(t, publish("", "", broadcaster.PublisherOptions{}))
	if err := publish("", "an-argument-wins", broadcaster.PublisherOptions{}); !errors.Is(err, status.ErrUnauthorized) {
		t.Errorf("with a wrong token: %v", err)
	}
}

func TestConnectRejectsBadArguments(t *testing.T) {
	t.Setenv("STATUSWIRE_URL", "")
	t.Setenv("STATUSWIRE_TOKEN", "")
	for _, tt := range []struct{ url, token, want string }{
		{"", "s3cret", "STATUSWIRE_URL"},
		{"s3cret", "http://127.0.0.1", "STATUSWIRE_URL"},
		{"nats://127.0.0.1", "s3cret", "http://"},
		{"http://ann:s3cret@127.0.0.1", "s3cret", "credentials"},
		{"http://127.0.0.1", "", "STATUSWIRE_TOKEN"},
		{"http://127.0.0.1", "Bearer s3cret", "STATUSWIRE_TOKEN"},
	} {
		if _, err := broadcaster.Connect(tt.url, tt.token); err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
