package app_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
)

// adminCaller calls the admin API with one token.
type adminCaller struct {
	base, token string
	client      *http.Client
}

func startAdminAPI(t *testing.T, opts app.Options) (*app.App, adminCaller) {
	t.Helper()
	opts.DataDir = cmp.Or(opts.DataDir, t.TempDir())
	a := newApp(t, opts)
	start(t, a)
	token, err := os.ReadFile(filepath.Join(opts.DataDir, "keys", "operator.token"))
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(client.CloseIdleConnections)
	return a, adminCaller{a.Endpoints().Admin + "/v1/admin", strings.TrimSpace(string(token)), client}
}

// do sends a request such as "GET /keys". It may be called from any goroutine.
func (c adminCaller) do(t *testing.T, request, body string) (int, string) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequest(method, c.base+path, strings.NewReader(body))
	if err != nil {
		t.Error(err)
		return 0, ""
	}
	r.Header.Set("Authorization", "Bearer "+c.token)
	resp, err := c.client.Do(r)
	if err != nil {
		t.Error(err)
		return 0, ""
	}
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Error(err)
	}
	if resp.StatusCode >= 400 && (resp.Header.Get("Content-Type") != "application/json" || !bytes.HasPrefix(reply, fmt.Appendf(nil, `{"error":{"code":%d,`, resp.StatusCode))) {
		t.Errorf("%s: %s is not a JSON error: %s", request, resp.Status, reply)
	}
	return resp.StatusCode, string(reply)
}

func (c adminCaller) want(t *testing.T, request, body string, code int, part string) string {
	t.Helper()
	got, reply := c.do(t, request, body)
	if got != code || !strings.Contains(reply, part) {
		t.Errorf("%s: %d %.400s, want %d with %s", request, got, reply, code, part)
	}
	return reply
}

// withNewKey creates a key and returns a caller that uses its token.
func (c adminCaller) withNewKey(t *testing.T, name, role string) adminCaller {
	t.Helper()
	var created struct{ Token string }
	reply := c.want(t, "POST /keys", fmt.Sprintf(`{"name":%q,"role":%q}`, name, role), 201, `"token"`)
	if err := json.Unmarshal([]byte(reply), &created); err != nil {
		t.Fatal(err)
	}
	c.token = created.Token
	return c
}

// collectPages follows the cursors of a list, and returns one field of each item.
func (c adminCaller) collectPages(t *testing.T, path, list, field string) (values []string) {
	t.Helper()
	for cursor := ""; len(values) < 1000; {
		var page map[string]any
		if err := json.Unmarshal([]byte(c.want(t, "GET "+path+"&cursor="+cursor, "", 200, list)), &page); err != nil {
			t.Fatal(err)
		}
		items, _ := page[list].([]any)
		if len(items) > 2 || cursor != "" && len(items) == 0 {
			t.Errorf("%s: a page has %d items", path, len(items))
		}
		for _, item := range items {
			values = append(values, fmt.Sprint(item.(map[string]any)[field]))
		}
		if cursor, _ = page["next_cursor"].(string); cursor == "" {
			break
		}
	}
	return values
}

func (c adminCaller) wantPages(t *testing.T, path, list, field, want string) {
	t.Helper()
	if got := strings.Join(c.collectPages(t, path, list, field), " "); got != want {
		t.Errorf("%s: %s, want %s", path, got, want)
	}
}
