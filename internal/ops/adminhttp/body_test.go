package adminhttp

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestUnacceptableBodiesAreRefusedBeforeTheyEnd(t *testing.T) {
	api := &API{opts: Options{ClientTimeout: 200 * time.Millisecond}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := &call{api: api, w: w, r: r}
		_, err := c.body(16)
		c.refuse(err)
	}))
	defer server.Close()
	for rest, want := range map[string]int{
		"Content-Length: 1000000000\r\n\r\n":                                 413,
		"Transfer-Encoding: chunked\r\n\r\n20\r\n" + strings.Repeat("x", 32): 413,
		"Content-Length: 10\r\n\r\n{":                                        408,
		"Content-Length: 10\r\nContent-Encoding: gzip\r\n\r\n":               415,
	} {
		conn, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
		_, _ = io.WriteString(conn, "PUT / HTTP/1.1\r\nHost: localhost\r\n"+rest)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || resp.StatusCode != want || !resp.Close {
			t.Errorf("%q: %+v, %v; want %d and a closed connection", rest, resp, err, want)
		}
		conn.Close()
	}
}

func TestAClientThatReadsOnlyAfterSendingGetsItsRefusal(t *testing.T) {
	api := &API{opts: Options{ClientTimeout: time.Hour}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := &call{api: api, w: w, r: r}
		_, err := c.body(16)
		c.refuse(err)
	}))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * time.Minute))
	if _, err := fmt.Fprintf(conn, "PUT / HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", maxImportBytes, make([]byte, maxImportBytes)); err != nil {
		t.Fatal(err)
	}
	if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.StatusCode != 413 {
		t.Errorf("%+v, %v; want 413", resp, err)
	}
}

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
		text, _ := encodeCursor("session.list", next)
		if after, err = decodeCursor[json.RawMessage]("session.list", text); err != nil {
			t.Fatal(err)
		}
		if _, err := decodeCursor[json.RawMessage]("key.list", text); err == nil {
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

func FuzzThePathOverridesTheBody(f *testing.F) {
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
