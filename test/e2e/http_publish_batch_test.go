//go:build e2e

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestBatchStoresOrRejectsEachStatus(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	newHTTPPublisher(t, s, "other")
	newHTTPPublisher(t, s, "72")
	p := newHTTPPublisher(t, s, "71").withKey(t, "limited", "--conversation", "7", "--category", "tool")
	item := func(conversation, category, text string) string {
		return fmt.Sprintf(`{"conversation":%s,"status":{"category":%q,"text":%q,"id":"same"}}`, conversation, category, text)
	}
	batch := func(items ...string) string { return "[" + strings.Join(items, ",\r\n") + "]" }
	good := item(`"71"`, "tool", "a")
	for _, c := range []struct{ name, body, key, want string }{
		{"an invalid item stores nothing", batch(good, `{"conversation":"71","category":"tool"}`), "", "400 bad_request"},
		{"Idempotency-Key", batch(good), "k", "400 bad_request"},
		{"too many", batch(strings.Repeat(good+",", 256) + good), "", "413 too_large"},
		{"too large", batch(item(`"71"`, "tool", strings.Repeat("a", 1<<20))), "", "413 bad_request"},
		{"not an array", good, "", "400 bad_request"},
		{"empty", "[]", "", "200"},
		{"rights", batch(item(`"other"`, "tool", "a"), good, item(`"71"`, "engine", "a")), "", "200 not_granted stored not_granted"},
		{"retry", "\ufeff" + batch(good, item("72", "tool", "a")), "", "200 duplicate stored"},
		{
			"invalid statuses", batch(item(`"73"`, "tool", "a"), item(`"7.>"`, "tool", "a"), item(`"71"`, "tool", ""), item(`"71"`, "tool", strings.Repeat("a", 1<<16))),
			"", "200 unknown_conversation bad_request no_text too_large",
		},
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.HTTP+"/v1/statuses", strings.NewReader(c.body))
		testkit.Must(t, err)
		req.Header.Set("Authorization", "Bearer "+p.token)
		if c.key != "" {
			req.Header.Set("Idempotency-Key", c.key)
		}
		resp, err := http.DefaultClient.Do(req)
		testkit.Must(t, err)
		var reply struct {
			publishReply
			Results []publishReply
		}
		testkit.Must(t, json.NewDecoder(resp.Body).Decode(&reply))
		resp.Body.Close()
		got := strings.TrimSpace(fmt.Sprint(resp.StatusCode, " ", reply.Error.Reason))
		for _, r := range reply.Results {
			got += " " + cmp.Or(r.Error.Reason, map[bool]string{false: "stored", true: "duplicate"}[r.Duplicate])
		}
		if got != c.want {
			t.Errorf("%s: got %s (%s), want %s", c.name, got, reply.Error.Description, c.want)
		}
	}
}

func TestBatchNamesThePositionOfASyntaxError(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	p := newHTTPPublisher(t, s, "71")
	const body = "[\n" + `{"conversation":"71","status":{"category":"tool","text":"a"}},` + "\n]"
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.HTTP+"/v1/statuses", strings.NewReader(body))
	testkit.Must(t, err)
	req.Header.Set("Authorization", "Bearer "+p.token)
	resp, err := http.DefaultClient.Do(req)
	testkit.Must(t, err)
	defer resp.Body.Close()
	var reply publishReply
	testkit.Must(t, json.NewDecoder(resp.Body).Decode(&reply))
	if resp.StatusCode != http.StatusBadRequest || !strings.Contains(reply.Error.Description, "line 3, column 1") {
		t.Errorf("got %d: %s", resp.StatusCode, reply.Error.Description)
	}
}
