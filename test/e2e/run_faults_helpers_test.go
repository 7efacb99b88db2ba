package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// runCall sends a request about the conversation's runs. The code is 0 if there was no reply.
func (p httpPublisher) runCall(ctx context.Context, method, path, body string) (code int, reply []byte) {
	req, err := http.NewRequestWithContext(ctx, method, p.s.HTTP+"/v1/conversations/"+p.conversation+"/runs/"+path, strings.NewReader(body))
	if err != nil {
		return 0, []byte(err.Error())
	}
	req.Header.Set("Authorization", "Bearer "+p.token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := p.s.client().Do(req)
	if err == nil {
		defer resp.Body.Close()
		reply, err = io.ReadAll(resp.Body)
	}
	if err != nil {
		return 0, []byte(err.Error())
	}
	return resp.StatusCode, reply
}

// runRetried repeats runCall until the reply is not retryable. retried means that an earlier
// attempt may have taken effect.
func (p httpPublisher) runRetried(ctx context.Context, method, path, body string) (code int, reply []byte, retried bool) {
	ctx, cancel := context.WithTimeout(ctx, testkit.WaitLimit)
	defer cancel()
	for ; ; retried = true {
		if code, reply = p.runCall(ctx, method, path, body); code != 0 && code != http.StatusServiceUnavailable || ctx.Err() != nil {
			return code, reply, retried
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (p httpPublisher) mustRun(t *testing.T, method, path, body string) (run status.Run) {
	t.Helper()
	code, reply, _ := p.runRetried(t.Context(), method, path, body)
	if err := json.Unmarshal(reply, &run); err != nil || code != http.StatusOK {
		t.Fatalf("%s %s: %d %.300s", method, path, code, reply)
	}
	return run
}

func deltaOf(run, text string) string {
	quoted, _ := json.Marshal(text)
	return fmt.Sprintf(`{"category":"tool","run":%q,"append":"a","text":%s}`, run, quoted)
}

func (p httpPublisher) wantRunText(t *testing.T, run, want string) {
	t.Helper()
	if got := p.mustRun(t, "GET", run, "").Parts["a"]; got != want {
		t.Fatalf("run %s has %d bytes, want %d: %.100q", run, len(got), len(want), got)
	}
}
