package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// setOptions sends a request to gateway.options and returns the reply.
func (b *testClient) setOptions(payload string) string {
	b.t.Helper()
	b.send(fmt.Sprintf("PUB gateway.options _INBOX.a %d", len(payload)), payload)
	_, reply, _ := strings.Cut(b.expectMsg("_INBOX.a "), "\t")
	return reply
}

func (r *fixture) storeUrgent(category, text string) {
	r.t.Helper()
	_, err := r.ingest.RequestMsg(&nats.Msg{
		Subject: "ingest.c1." + category, Header: nats.Header{status.HeaderPriority: {"urgent"}},
		Data: fmt.Appendf(nil, `{"text":%q}`, text),
	}, testkit.WaitLimit)
	testkit.Must(r.t, err)
}

func TestInvalidOptionsChangeNothing(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.login("alice")
	b.sub("_INBOX.a", "9")
	b.sub("status.c1.*", "1")
	for payload, want := range map[string]string{
		`{"min_priority":"urgent","conflate_ms":-1}`:   "conflate_ms is -1",
		`{"min_priority":"highest"}`:                   "it must be low, normal, high or urgent",
		`{"min_priority":"urgent","conflate":5}`:       "no other fields",
		`{"min_priority":"urgent","subject":"status"}`: "it must be status.",
		`[]`: "a JSON object",
	} {
		if got := b.setOptions(payload); !strings.Contains(got, want) || !strings.Contains(got, `"code":400`) {
			t.Errorf("%s: got %s, want %q", payload, got, want)
		}
	}
	r.store("c1", "engine", "plain")
	b.expectTexts("1", "plain")
}

func TestSubjectOptionsSurviveReconnect(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("_INBOX.a", "9")
	b.sub("status.c1.engine", "1")
	b.sub("status.c1.tool", "2")
	b.setOptions(`{"subject":"status.c1.engine","min_priority":"high"}`)
	r.resetConn(b)
	r.store("c1", "engine", "skipped")
	r.storeUrgent("engine", "urgent")
	r.store("c1", "tool", "unfiltered")

	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1")
	b.expectTexts("1", "urgent")
	b.send("SUB status.c1.tool 2")
	b.expectTexts("2", "unfiltered")
}
