package app_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// decodedReply returns the successful reply to a GET.
func decodedReply[T any](t *testing.T, c adminCaller, path string) (reply T) {
	t.Helper()
	if err := json.Unmarshal([]byte(c.want(t, "GET "+path, "", 200, "")), &reply); err != nil {
		t.Fatal(err)
	}
	return reply
}

// await repeats a GET until the reply contains part.
func (c adminCaller) await(t *testing.T, path, part string) {
	t.Helper()
	testkit.Eventually(t, path+" has "+part, func() bool {
		_, reply := c.do(t, "GET "+path, "")
		return strings.Contains(reply, part)
	})
}

// listen keeps an event stream open until the test ends.
func (c adminCaller) listen(t *testing.T, path string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.base+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+c.token)
	resp, err := c.client.Do(r)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %v, %v", path, resp, err)
	}
	t.Cleanup(func() { resp.Body.Close() })
}

type sequencePage struct {
	Statuses, Records []struct{ Seq uint64 }
	Epoch             string
	UpTo              uint64 `json:"up_to_seq"`
	Next              string `json:"next_cursor"`
}

func (p sequencePage) sequences() (all []uint64) {
	for _, item := range append(p.Statuses, p.Records...) {
		all = append(all, item.Seq)
	}
	return all
}

// sequences follows the cursors of a history or an audit log.
func (c adminCaller) sequences(t *testing.T, path string) (all []uint64) {
	t.Helper()
	for cursor := ""; ; {
		page := decodedReply[sequencePage](t, c, path+"&cursor="+cursor)
		all, cursor = append(all, page.sequences()...), page.Next
		if cursor == "" {
			return all
		}
	}
}
