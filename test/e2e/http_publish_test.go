//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	root "github.com/statuswire/statuswire"
)

func toolStatus(text any) string { return fmt.Sprintf(`{"category":"tool","text":"%v"}`, text) }

// numberedLines returns NDJSON with the texts from, …, to-1, and those texts.
func numberedLines(from, to int) (string, []string) {
	var body strings.Builder
	var texts []string
	for i := from; i < to; i++ {
		body.WriteString(toolStatus(i) + "\n")
		texts = append(texts, fmt.Sprint(i))
	}
	return body.String(), texts
}

func numberedArray(n int) (string, []string) {
	lines, texts := numberedLines(0, n)
	return "[" + strings.ReplaceAll(strings.TrimSpace(lines), "\n", ",") + "]", texts
}

func settingsFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "test.conf")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestHTTPPublish(t *testing.T) {
	t.Parallel()
	natsConf := strings.Replace(string(root.DefaultNATSConfig()), `publish: { allow: ["submit.*.*.*", "_INBOX.cli.>"`, `publish: { deny: ["submit.*.denied.*"], allow: ["submit.*.*.*", "_INBOX.cli.>"`, 1)
	s := startStatuswire(t, "--nats", settingsFile(t, natsConf))
	a, b, wrong := toolStatus("a"), toolStatus("b"), `{"category":"nope","text":"x"}`

	t.Run("bodies", func(t *testing.T) {
		p := newHTTPPublisher(t, s, "bodies")
		tooMany, _ := numberedArray(1001)
		largest := strings.Repeat("x", 65536-len(toolStatus("")))
		var stored []string
		for _, c := range []struct{ body, header, want, texts string }{
			{a, "Content-Type: application/x-www-form-urlencoded", "200 stored 0 duplicates 0 false", "a"},
			{"\ufeff " + a + "\r\n", "X: y", "200 stored 0 duplicates 0 false", "a"},
			{toolStatus(largest) + "\r\n", ndjsonType, "200 stored 1 duplicates 0 false", largest},
			{"\ufeff[\r\n" + a + " ,\r\n" + toolStatus(`],\"{`) + "\r\n]\r\n", "X: y", "200 stored 2 duplicates 0 false", `a ],"{`},
			{"[ ]", "X: y", "200 stored 0 duplicates 0 false", ""},
			{"\ufeff" + a + "\r\n\r\n \n" + b, "Content-Type: Application/X-NDJSON ; charset=UTF-8", "200 stored 2 duplicates 0 false", "a b"},
			{"", ndjsonType, "200 stored 0 duplicates 0 false", ""},
			{"", "X: y", "400 not_json", ""},
			{`{"text":"a"}`, "X: y", "400 unknown_category", ""},
			{`{"category":"tool"}`, "X: y", "400 no_text", ""},
			{a + "\n" + b, "X: y", "400 not_json", ""},
			{toolStatus(largest + "x"), "X: y", "413 too_large", ""},
			{a, "Content-Encoding: gzip", "415 bad_request", ""},
			{a, "Idempotency-Key: ", "400 bad_id", ""},
			{"[" + a + "," + wrong + "]", "X: y", "400 unknown_category index 1 stored 0", ""},
			{"[" + a + ",]", "X: y", "400 not_json index 1 stored 0", ""},
			{"[" + a + "," + b, "X: y", "400 not_json index 1 stored 0", ""},
			{"[" + a + "]]", "X: y", "400 not_json", ""},
			{tooMany, "X: y", "413 too_large", ""},
			{a + "\n\n" + wrong + "\n" + b + "\n", ndjsonType, "400 unknown_category line 3 stored 1", "a"},
			{a + "\n{\n" + strings.Repeat(b+"\n", 500_000), ndjsonType, "400 not_json line 2 stored 1", "a"},
		} {
			if got := p.post(t, c.body, c.header); got.String() != c.want {
				t.Errorf("%.80q: got %s (%s), want %s", c.body, got, got.Error.Description, c.want)
			}
			stored = append(stored, strings.Fields(c.texts)...)
		}
		p.wantTexts(t, stored...)
		r := p.post(t, a)
		if _, seq, epoch := p.texts(t); r.Seq != seq || r.Epoch != epoch || epoch == "" {
			t.Errorf("the reply has %d of %q, the history %d of %q", r.Seq, r.Epoch, seq, epoch)
		}
		p.conversation = "missing"
		p.post(t, a).want(t, "404 unknown_conversation")
	})

	t.Run("idempotency", func(t *testing.T) {
		p, key := newHTTPPublisher(t, s, "retries"), "Idempotency-Key: k"
		first := p.post(t, a, key)
		if again := p.post(t, a, key).want(t, "200 stored 0 duplicates 0 true"); again.Seq != first.Seq {
			t.Errorf("sequence %d, then %d", first.Seq, again.Seq)
		}
		p.withKey(t, "other").post(t, b, key).want(t, "200 stored 0 duplicates 0 false")
		newHTTPPublisher(t, s, "elsewhere").post(t, a, key).want(t, "200 stored 0 duplicates 0 false")

		array, texts := numberedArray(1000)
		first = p.post(t, array, key+"2").want(t, "200 stored 1000 duplicates 0 false")
		if again := p.post(t, array, key+"2").want(t, "200 stored 1000 duplicates 1000 true"); again.Seq != first.Seq {
			t.Errorf("sequence %d, then %d", first.Seq, again.Seq)
		}
		p.post(t, a+"\n"+wrong, ndjsonType, key+"3").want(t, "400 unknown_category line 2 stored 1")
		p.post(t, a+"\n\n"+b, ndjsonType, key+"3").want(t, "200 stored 2 duplicates 1 false")

		own := `{"category":"tool","text":"own","id":"1"}`
		p.post(t, own, key+"4")
		p.post(t, own, key+"5").want(t, "200 stored 0 duplicates 0 true")
		p.wantTexts(t, slices.Concat([]string{"a", "b"}, texts, []string{"a", "b", "own"})...)
	})

	t.Run("rights", func(t *testing.T) {
		p := newHTTPPublisher(t, s, "acme-1")
		limited := p.withKey(t, "limited", "--category", "tool", "--conversation", "acme-")
		limited.post(t, "["+a+`,{"category":"engine","text":"x"}]`).want(t, "403 not_granted index 1 stored 0")
		limited.post(t, b).want(t, "200 stored 0 duplicates 0 false")
		limited.conversation = "missing"
		limited.post(t, a).want(t, "403 not_granted")
		newHTTPPublisher(t, s, "denied").post(t, a).want(t, "403 not_granted")

		service, user := p.token, s.run(t, "token", "--user", "alice")
		for _, c := range [][2]string{{user, "X: y"}, {"", "Cookie: token=" + user}, {"", "Cookie: token=" + service}} {
			p.token = c[0]
			if r := p.post(t, a, c[1]); r.Code != 401 {
				t.Errorf("got %s, want 401", r)
			}
		}
		p.wantTexts(t, "b")
	})

	t.Run("Expect: 100-continue", func(t *testing.T) {
		p := newHTTPPublisher(t, s, "expect")
		c := p.stream(t, "Expect: 100-continue")
		c.reply(t).want(t, "100 ")
		c.chunk(a)
		c.chunk("")
		c.reply(t).want(t, "200 stored 1 duplicates 0 false")
		p.stream(t, "Expect: 100-continue", "Content-Encoding: gzip").reply(t).want(t, "415 bad_request")
	})

	t.Run("a line that is cut off is not published", func(t *testing.T) {
		p := newHTTPPublisher(t, s, "cut")
		c := p.stream(t)
		c.chunk(a + "\n" + b)
		c.Conn.(*net.TCPConn).CloseWrite()
		c.reply(t).want(t, "400 bad_request line 2 stored 1")
		p.wantTexts(t, "a")
	})

	t.Run("endless bodies are refused at their beginning", func(t *testing.T) {
		p := newHTTPPublisher(t, s, "endless")
		p.dial(t).head("Content-Length: 1073741824").reply(t).want(t, "413 too_large")
		for _, c := range []struct{ header, start, filler, want string }{
			{"X: y", `{"text":"`, "x", "413 too_large"},
			{"X: y", `[{"text":"`, "x", "413 too_large index 0 stored 0"},
			{"X: y", "[", "[", "400 too_deep index 0 stored 0"},
			{ndjsonType, a + "\n", "x", "413 too_large line 2 stored 1"},
		} {
			conn := p.dial(t).head(c.header, "Transfer-Encoding: chunked")
			conn.chunk(c.start + strings.Repeat(c.filler, 256<<10)) // and the body never ends
			conn.reply(t).want(t, c.want)
			conn.Close()
		}
		p.post(t, strings.Repeat(`{"a":`, 1000)).want(t, "400 too_deep")
	})

	t.Run("revocation and shutdown end open streams", func(t *testing.T) {
		p := newHTTPPublisher(t, s, "open")
		last := p.post(t, a).Seq
		revoked, other := p.withKey(t, "revoked").stream(t), p.stream(t)
		revoked.chunk(a + "\n")
		other.chunk(b + "\n")
		p.awaitSequence(t, last+2)
		s.run(t, "key", "revoke", "revoked")
		revoked.reply(t).want(t, "401 unauthorized line 2 stored 1")
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
		other.reply(t).want(t, "503 unavailable line 2 stored 1")
	})
}

// The request has more statuses than a subject retains, so JetStream no longer knows the first
// message ids.
func TestHTTPStreamRetriedAfterCrashIsStoredOnce(t *testing.T) {
	t.Parallel()
	const total, kept, key = 20_000, 100, "Idempotency-Key: job-7"
	flags := []string{"--config", settingsFile(t, fmt.Sprintf("retention { max_per_subject: %d }\n", kept))}
	p := newHTTPPublisher(t, startStatuswire(t, flags...), "c1")
	body, texts := numberedLines(0, total)
	c := p.stream(t, key)
	c.chunk(body[:len(body)/4])
	p.awaitSequence(t, total/5)
	c.chunk(body[len(body)/4 : len(body)-50])
	p.s.Kill()

	p.s = startStatuswireIn(t, p.s.DataDir, flags...)
	p.post(t, toolStatus("another publisher"))
	r := p.post(t, body, ndjsonType, key)
	if r.Stored != total || r.Duplicates < total/5 || r.Seq != total+1 {
		t.Fatalf("got %s at sequence %d, want %d statuses and one more", r, r.Seq, total)
	}
	got, _, _ := p.texts(t)
	got = slices.DeleteFunc(got, func(text string) bool { return text == "another publisher" })
	if len(got) < kept-1 || !slices.Equal(got, texts[total-len(got):]) {
		t.Errorf("stored: %v", got)
	}
}

func TestHTTPPublishIsExemptFromPerAddressLimits(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", settingsFile(t, "limits { connections_per_address: 2, upgrades_per_address: 5 }\n"))
	p := newHTTPPublisher(t, s, "c1")
	var conns []publishConn
	for range 400 { // if limited to five per second, the first connection would time out
		c := p.dial(t)
		c.post(t, toolStatus("a")).want(t, "200 stored 0 duplicates 0 false")
		conns = append(conns, c)
	}
	for _, c := range conns { // none was evicted
		c.post(t, toolStatus("b")).want(t, "200 stored 0 duplicates 0 false")
	}
	// Requests without the token count toward the limit, so the third one evicts an idle
	// connection.
	for _, c := range conns[:3] {
		io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
		resp, err := http.ReadResponse(c.r, nil)
		if err != nil {
			t.Fatal(err)
		}
		io.Copy(io.Discard, resp.Body)
	}
	closed := make(chan error, 3)
	for _, c := range conns[:3] {
		go func() { _, err := c.r.ReadByte(); closed <- err }()
	}
	if err := <-closed; err != io.EOF {
		t.Errorf("got %v, want a connection to be closed", err)
	}
}

func TestHTTPPublishOnEdgeNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	edge := c.joinEdge(t, "edge")
	if err := edge.waitReady(); err != nil {
		t.Fatal(err)
	}
	p := newHTTPPublisher(t, c.Nodes[0].statuswire, "c1")
	onEdge := p
	onEdge.s = edge.statuswire
	body, texts := numberedLines(0, 3000)
	// A retry on another node that overlaps the original request.
	first, second := onEdge.stream(t, "Idempotency-Key: k"), p.stream(t, "Idempotency-Key: k")
	for _, data := range []string{body, ""} {
		first.chunk(data)
		second.chunk(data)
	}
	if a, b := first.reply(t), second.reply(t); a.Stored != 3000 || b.Stored != 3000 || a.Duplicates+b.Duplicates != 3000 {
		t.Fatalf("got %s and %s", a, b)
	}
	onEdge.post(t, body, ndjsonType, "Idempotency-Key: k").want(t, "200 stored 3000 duplicates 3000 true")
	onEdge.awaitTexts(t, texts...)

	alice := edge.run(t, "token", "--user", "alice")
	edge.appendToRun(t, alice, "a", "a")
	edge.wantRunReply(t, alice, "POST runs/r/cancel", "", `"cancel_requested":true`)
	edge.wantRunReply(t, "", "GET runs/r?wait=60s", "", `"cancelled_by":"alice"`)
}
