package adminhttp

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

func TestSessionCursorKeepsNodesOfEarlierPages(t *testing.T) {
	var after json.RawMessage
	for _, page := range [][]json.RawMessage{
		{json.RawMessage(`{"id":"n1/5"}`), json.RawMessage(`{"id":"n2/1"}`)},
		{json.RawMessage(`{"id":"n2/7"}`)},
	} {
		next, err := afterSessions(after, page)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := httpapi.EncodeCursor("session.list", next)
		if after, err = httpapi.DecodeCursor[json.RawMessage]("session.list", httpapi.Query{"cursor": text}); err != nil {
			t.Fatal(err)
		}
		if _, err := httpapi.DecodeCursor[json.RawMessage]("key.list", httpapi.Query{"cursor": text}); err == nil {
			t.Error("another list accepted the cursor")
		}
	}
	if string(after) != `{"n1":5,"n2":7}` {
		t.Errorf("after is %s", after)
	}
}

func TestOnlyThreeRoutesHaveNoFixedOperation(t *testing.T) {
	for _, rt := range Routes() {
		if rt.Operation == "" && !slices.Contains([]string{"/whoami", "/audit", "/rpc/{operation}"}, strings.TrimPrefix(rt.Path, Prefix)) {
			t.Errorf("%s %s is open to every administrative role", rt.Method, rt.Path)
		}
	}
}

func FuzzPathOverridesBody(f *testing.F) {
	for _, seed := range []string{``, `{"user":"alice"}`, `{"uſer":"bob"}`, `{"USER":null}`, `{"user":"bob","user":"alice"}`, `[`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		merged, err := mergeBody(body, map[string]string{"user": "alice"})
		if err != nil {
			return
		}
		var request struct{ User string }
		data, err := json.Marshal(merged)
		if err != nil || json.Unmarshal(data, &request) != nil || request.User != "alice" {
			t.Errorf("%q became %s, %v", body, data, err)
		}
	})
}
