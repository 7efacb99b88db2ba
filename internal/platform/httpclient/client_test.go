package httpclient_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestClientDoesNotFollowRedirects(t *testing.T) {
	requests := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests++
		http.Redirect(w, r, "/elsewhere", http.StatusFound)
	}))
	defer server.Close()
	resp, err := httpclient.NewClient(nil, 0).Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusFound || requests != 1 {
		t.Errorf("got status %d after %d requests", resp.StatusCode, requests)
	}
}

func TestCauseOmitsURL(t *testing.T) {
	_, err := httpclient.NewClient(nil, 0).Get("http://127.0.0.1:1/private?key=secret")
	if cause := httpclient.Cause(err); cause == nil || strings.Contains(cause.Error(), "private") || !strings.Contains(cause.Error(), "refused") {
		t.Errorf("got %v", cause)
	}
}

func TestReadCA(t *testing.T) {
	dir := t.TempDir()
	if pool, err := httpclient.ReadCA(certificatetest.New(t, dir).File); err != nil || pool == nil {
		t.Errorf("got %v, %v", pool, err)
	}
	if pool, err := httpclient.ReadCA(""); err != nil || pool != nil {
		t.Errorf("empty path: got %v, %v", pool, err)
	}
	text := filepath.Join(dir, "text")
	if err := os.WriteFile(text, []byte("no PEM"), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{text: "contains no PEM certificate", filepath.Join(dir, "none"): "cannot be read: no such file"} {
		if _, err := httpclient.ReadCA(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestIsLocal(t *testing.T) {
	for address, want := range map[string]bool{
		"http://localhost:8080/x": true, "http://127.0.0.2": true, "http://[::1]:1": true, "http://[::ffff:127.0.0.1]": true,
		"http://10.0.0.7": false, "http://localhost.example.com": false, "http://127.0.0.1.example.com": false, "http://0.0.0.0": false,
	} {
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		if httpclient.IsLocal(u) != want {
			t.Errorf("%s: want %v", address, want)
		}
	}
}

func TestHostOmitsPathAndQuery(t *testing.T) {
	for address, want := range map[string]string{
		"https://id.example.com/private?key=secret": "id.example.com",
		"http://[::1]:8080/x":                       "[::1]:8080",
		"http://%zz":                                "",
	} {
		if got := httpclient.Host(address); got != want {
			t.Errorf("%s is %q, want %q", address, got, want)
		}
	}
}
