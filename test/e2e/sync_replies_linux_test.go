//go:build e2e

package e2e

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// hasOnDisk reports whether any write with the text to a block below the directory was synced.
func (b blockTrace) hasOnDisk(t *testing.T, dir, text string) bool {
	t.Helper()
	trace, err := os.ReadFile(string(b))
	testkit.Must(t, err)
	written := map[string]bool{}
	for _, call := range blockCall.FindAllStringSubmatch(string(trace), -1) {
		name, path := call[1], call[2]
		if name == "fsync" && written[path] {
			return true
		}
		if strings.Contains(path, "/"+dir+"/") && strings.Contains(call[3], text) {
			written[path] = true
		}
	}
	return false
}

// write is a request whose reply promises that a stream has the text.
type write struct {
	stream, text string
	send         func(text string)
}

// writesOfEachKind depend on each other's order.
func writesOfEachKind(t *testing.T, s *statuswire) []write {
	p := newHTTPPublisher(t, s, "c1")
	alice := p.asUser(t, "alice")
	command := func(line string) func(string) {
		return func(text string) { s.run(t, strings.Fields(strings.ReplaceAll(line, "TEXT", text))...) }
	}
	post := func(body string, headers ...string) func(string) {
		return func(text string) {
			p.wantPostCode(t, http.StatusOK, strings.ReplaceAll(body, "TEXT", text), headers...)
		}
	}
	publish := func(body string) func(string) {
		return func(text string) {
			_, err := serviceJetStream(t, s).Publish("status.c1.tool", []byte(strings.ReplaceAll(body, "TEXT", text)))
			testkit.Must(t, err)
		}
	}
	request := func(by httpPublisher, method, path, body string) func(string) {
		return func(text string) { by.mustRun(t, method, path, strings.ReplaceAll(body, "TEXT", text)) }
	}
	const plain = `{"category":"tool","text":"TEXT"}`
	fillBlocks := func(text string) {
		large := strings.Replace(plain, "TEXT", strings.Repeat("x", 50_000), 1)
		post("[" + strings.Repeat(large+",", 12) + plain + "]")(text)
	}
	importLine := func(text string) {
		s.run(t, "conversation", "import", settingsFile(t, `{"id":"c3","owner":"`+text+`"}`))
	}
	return []write{
		{"KV_directory", "new-conversation", command("conversation create c2 --owner TEXT")},
		{"KV_directory", "new-member", command("conversation add c2 --member TEXT")},
		{"KV_directory", "imported", importLine},
		{"STATUS", "nats-status", publish(`{"text":"TEXT"}`)},
		{"STATUS", "http-status", post(plain)},
		{"STATUS", "http-array", post(`[{"category":"info","text":"first"},` + plain + `]`)},
		{"STATUS", "after-new-blocks", fillBlocks},
		{"STATUS", "cli-status", command("publish c1 tool TEXT")},
		{"RUNS", "started-run", request(p, "PUT", "r", `{"title":"TEXT"}`)},
		{"STATUS", "nats-delta", publish(deltaOf("r", "TEXT"))},
		{"STATUS", "http-delta", post(deltaOf("r", "TEXT"))},
		{"STATUS", "status-of-run", post(`{"category":"progress","run":"r","text":"TEXT"}`)},
		{"RUNS", "the-question", request(p, "PUT", "r/questions/q", `{"text":"TEXT"}`)},
		{"RUNS", "the-answer", request(alice, "POST", "r/questions/q/answer", `{"value":"TEXT"}`)},
		{"RUNS", "cancelled_by", request(alice, "POST", "r/cancel", "")},
		{"RUNS", "the-error", request(p, "POST", "r/end", `{"state":"failed","error":"TEXT"}`)},
	}
}

func TestSyncPrecedesEachKindOfReply(t *testing.T) {
	t.Parallel()
	trace := newBlockTrace(t)
	// The delay keeps a sync that begins with the reply from making the test pass.
	launcher := trace.launcher("-e", "inject=fsync:delay_enter=20ms")
	s := launchWrapped(t, launcher, t.TempDir(), syncIntervalFlags(t, "1h")...).mustBeReady(t)
	for _, w := range writesOfEachKind(t, s) {
		w.send(w.text)
		if !trace.hasOnDisk(t, w.stream, w.text) {
			t.Errorf("%s was acknowledged before %s was synced", w.text, w.stream)
		}
	}
}

func TestSettingForSpeedRepliesWithoutSync(t *testing.T) {
	t.Parallel()
	trace := newBlockTrace(t)
	s := launchWrapped(t, trace.launcher(), t.TempDir(), withoutOtherSyncs(t)...).mustBeReady(t)
	for _, w := range writesOfEachKind(t, s) {
		w.send(w.text)
		if trace.hasOnDisk(t, w.stream, w.text) {
			t.Errorf("%s waited for the disk", w.text)
		}
	}
	s.run(t, "conversation", "remove", "c2", "--member", "new-member")
	if !trace.synced(t, "KV_directory", "") {
		t.Error("a removal of access was not synced")
	}
}
