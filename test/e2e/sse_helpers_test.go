package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// curl is a curl process that reads an SSE stream.
type curl struct {
	t      *testing.T
	cmd    *exec.Cmd
	events chan curlEvent // closed at the end of the output
	stderr bytes.Buffer
}

// curlEvent holds the fields of one SSE event.
type curlEvent map[string]string

func (e curlEvent) text() string {
	var m struct{ Text string }
	_ = json.Unmarshal([]byte(e["data"]), &m) // invalid JSON yields ""
	return m.Text
}

// startCurl opens an SSE stream and checks its opening event.
func startCurl(t *testing.T, s *statuswire, path, token string, args ...string) *curl {
	t.Helper()
	args = append(args, "-sSN", "-H", "Authorization: Bearer "+token, s.HTTP+"/v1/conversations/"+path)
	c := &curl{t: t, cmd: exec.Command("curl", args...), events: make(chan curlEvent, 10_000)}
	c.cmd.Stderr = &c.stderr
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.cmd.Process.Kill() })
	go func() { // exits at the end of the output
		defer close(c.events)
		e := curlEvent{}
		for lines := bufio.NewScanner(out); lines.Scan(); {
			name, value, _ := strings.Cut(lines.Text(), ": ")
			if name != "" {
				e[name] = value
				continue
			}
			c.events <- e
			e = curlEvent{}
		}
	}()
	if e := c.next(); e["retry"] == "" || e["id"] == "" || len(e) != 2 {
		t.Fatalf("%s begins with %v", path, e)
	}
	return c
}

// next returns the next event, or nil at the end of the stream.
func (c *curl) next() curlEvent {
	c.t.Helper()
	select {
	case e := <-c.events:
		return e
	case <-time.After(testkit.WaitLimit):
		c.t.Fatalf("nothing arrived: %s", &c.stderr)
		return nil
	}
}

// expect reads statuses with the texts and returns the id of the last.
func (c *curl) expect(texts ...string) (id string) {
	c.t.Helper()
	for _, text := range texts {
		e := c.next()
		if e["event"] != "status" || e.text() != text || e["id"] == "" {
			c.t.Fatalf("got %v, want the status %q", e, text)
		}
		id = e["id"]
	}
	return id
}

// expectEnd reads the final error event and waits for curl to exit.
func (c *curl) expectEnd(errCode int, text string) {
	c.t.Helper()
	e := c.next()
	if e["event"] != "error" || !strings.Contains(e["data"], fmt.Sprintf(`"err_code":%d,`, errCode)) || !strings.Contains(e["data"], text) {
		c.t.Fatalf("the last event is %v, want %d %q", e, errCode, text)
	}
	if more := c.next(); more != nil {
		c.t.Fatalf("got %v after the final event", more)
	}
	if err := c.cmd.Wait(); err != nil {
		c.t.Fatalf("curl: %v %s", err, &c.stderr)
	}
}

func publishTexts(t *testing.T, s *statuswire, subject string, texts ...string) {
	t.Helper()
	js := serviceJetStream(t, s)
	// A stream has no responder while it elects a leader, as after a restore. Nothing is
	// stored then, so retrying until the timeout makes no duplicate.
	for _, text := range texts {
		if _, err := js.Publish(subject, fmt.Appendf(nil, `{"text":%q}`, text), nats.RetryAttempts(-1)); err != nil {
			t.Fatal(err)
		}
	}
}

func readStreamsWithRequests(t *testing.T, s *statuswire) {
	p := newHTTPPublisher(t, s, "python")
	s.run(t, "conversation", "add", "python", "--member", "pia")
	cmd := exec.CommandContext(t.Context(), cmp.Or(os.Getenv("STATUSWIRE_PYTHON"), "/usr/bin/python3"), "-B", "testdata/read_streams.py",
		s.HTTP, p.token, signedToken(t, s, jwt.MapClaims{"sub": "pia"}))
	cmd.Env = append(os.Environ(), "REQUESTS_CA_BUNDLE="+s.CA, "no_proxy=*")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
