package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const ndjsonType = "Content-Type: application/x-ndjson"

// httpPublisher publishes to one conversation, which alice owns.
type httpPublisher struct {
	s                   *statuswire
	token, conversation string
}

type publishReply struct {
	Code               int `json:"-"`
	Seq                uint64
	Epoch              string
	Duplicate          bool
	Stored, Duplicates int
	Error              struct {
		Reason, Description string
		Index, Line         *int
		Stored              int
		RunStorageFull      bool `json:"run_storage_full"`
	}
}

// String summarizes the reply for comparisons.
func (r publishReply) String() string {
	e := r.Error
	switch {
	case r.Code == 200:
		return fmt.Sprintf("200 stored %d duplicates %d %t", r.Stored, r.Duplicates, r.Duplicate)
	case e.Index != nil:
		return fmt.Sprintf("%d %s index %d stored %d", r.Code, e.Reason, *e.Index, e.Stored)
	case e.Line != nil:
		return fmt.Sprintf("%d %s line %d stored %d", r.Code, e.Reason, *e.Line, e.Stored)
	}
	return fmt.Sprintf("%d %s", r.Code, e.Reason)
}

func (r publishReply) want(t *testing.T, want string) publishReply {
	t.Helper()
	if r.String() != want {
		t.Fatalf("got %s (%s), want %s", r, r.Error.Description, want)
	}
	return r
}

func newHTTPPublisher(t *testing.T, s *statuswire, conversation string) httpPublisher {
	t.Helper()
	s.run(t, "conversation", "create", conversation, "--owner", "alice")
	token, err := keys.ReadToken(keys.Dir(s.DataDir), "service")
	if err != nil {
		t.Fatal(err)
	}
	return httpPublisher{s, token, conversation}
}

func (p httpPublisher) withKey(t *testing.T, name string, flags ...string) httpPublisher {
	t.Helper()
	var created struct{ Token string }
	out := p.s.run(t, append([]string{"key", "create", name, "--role", "service", "--bearer", "--json"}, flags...)...)
	if err := json.Unmarshal([]byte(out), &created); err != nil {
		t.Fatal(err)
	}
	p.token = created.Token
	return p
}

// publishConn is a raw connection, so that a test controls when it writes and reads.
type publishConn struct {
	net.Conn
	p httpPublisher
	r *bufio.Reader
}

func (p httpPublisher) dial(t *testing.T) publishConn {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(p.s.HTTP, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	return publishConn{conn, p, bufio.NewReader(conn)}
}

func (c publishConn) head(headers ...string) publishConn {
	if c.p.token != "" {
		headers = append(headers, "Authorization: Bearer "+c.p.token)
	}
	fmt.Fprintf(c, "POST /v1/conversations/%s/statuses HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n", c.p.conversation, strings.Join(headers, "\r\n"))
	return c
}

func (c publishConn) chunk(data string) error {
	_, err := fmt.Fprintf(c, "%x\r\n%s\r\n", len(data), data)
	return err
}

func (c publishConn) reply(t *testing.T) publishReply {
	t.Helper()
	resp, err := http.ReadResponse(c.r, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	r := publishReply{Code: resp.StatusCode}
	if err := json.NewDecoder(resp.Body).Decode(&r); err != nil && r.Code != http.StatusContinue {
		t.Fatalf("%s: %v", resp.Status, err)
	}
	if r.Code == 503 && resp.Header.Get("Retry-After") == "" {
		t.Error("503 without Retry-After")
	}
	return r
}

// post sends the whole body before it reads, as most clients do.
func (c publishConn) post(t *testing.T, body string, headers ...string) publishReply {
	t.Helper()
	c.head(append(headers, fmt.Sprint("Content-Length: ", len(body)))...)
	if _, err := io.WriteString(c, body); err != nil {
		t.Fatal(err)
	}
	return c.reply(t)
}

func (p httpPublisher) post(t *testing.T, body string, headers ...string) publishReply {
	t.Helper()
	c := p.dial(t)
	defer c.Close()
	return c.post(t, body, headers...)
}

func (p httpPublisher) stream(t *testing.T, headers ...string) publishConn {
	t.Helper()
	return p.dial(t).head(append(headers, ndjsonType, "Transfer-Encoding: chunked")...)
}

// texts returns the texts of the stored statuses, and the sequence and epoch of the last one.
func (p httpPublisher) texts(t *testing.T) (texts []string, seq uint64, epoch string) {
	t.Helper()
	req, _ := http.NewRequest("GET", p.s.HTTP+"/v1/conversations/"+p.conversation+"/history?limit=10000", nil)
	req.Header.Set("Authorization", "Bearer "+signedToken(t, p.s, jwt.MapClaims{"sub": "alice"}))
	resp, err := p.s.client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	for lines := json.NewDecoder(resp.Body); ; {
		var line struct {
			Seq    uint64
			Status struct{ Text string }
			End    *struct{ Epoch string }
		}
		if err := lines.Decode(&line); err != nil {
			t.Fatalf("history: %s: %v", resp.Status, err)
		}
		if line.End != nil {
			return texts, seq, line.End.Epoch
		}
		texts, seq = append(texts, line.Status.Text), line.Seq
	}
}

func (p httpPublisher) wantTexts(t *testing.T, want ...string) {
	t.Helper()
	if got, _, _ := p.texts(t); !slices.Equal(got, want) {
		t.Fatalf("stored %d statuses, want %d:\n%.400s", len(got), len(want), fmt.Sprint(got))
	}
}

func (p httpPublisher) awaitSequence(t *testing.T, minSeq uint64) {
	t.Helper()
	for deadline := time.Now().Add(testkit.WaitLimit); ; time.Sleep(50 * time.Millisecond) {
		if _, seq, _ := p.texts(t); seq >= minSeq {
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("the last sequence is %d, want %d", seq, minSeq)
		}
	}
}

func (p httpPublisher) wantPostCode(t *testing.T, want int, body string, headers ...string) {
	t.Helper()
	if r := p.post(t, body, headers...); r.Code != want {
		t.Errorf("%.200s: got %s, want %d", body, r, want)
	}
}
