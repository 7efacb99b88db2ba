//go:build integration

package intake_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// slowPathRuns is a Runs that forces statuses containing "detour" onto the slow path, without
// taking any of them.
type slowPathRuns struct{ intake.Runs }

func (r slowPathRuns) Wants(valid *ingest.Status) bool {
	return r.MayWant(valid.Conversation, valid.Category, valid.Data)
}

func (slowPathRuns) MayWant(_ status.ConversationID, _ status.Category, payload []byte) bool {
	return bytes.Contains(payload, []byte("detour"))
}

func (slowPathRuns) NewBatch(ingest.Order) ingest.RunBatch {
	return submitFunc(func(*ingest.Status) ingest.Verdict { return ingest.Ordinary })
}

// slowPathDirectory never permits the fast path.
type slowPathDirectory struct{ intake.Directory }

func (slowPathDirectory) KnowsCategory(status.ConversationID, status.Category) bool { return false }

// A status can be forwarded from the read loop, by a worker, through nats.go or after a lookup.
// For any mix of these paths, the stream must get the same statuses in the same order.
func TestFastAndSlowPathsPreserveContentAndOrder(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	testkit.Must(t, h.intake.Stop(waitContext(t)))
	plainConn, err := h.engine.Connect(natsconf.ComponentBroadcaster, func(o *nats.Options) error {
		o.InProcessServer = struct{ nats.InProcessConnProvider }{o.InProcessServer}
		return nil
	})
	testkit.Must(t, err)
	t.Cleanup(plainConn.Close)
	service, listener := h.service(t), h.subscribe(t, "status.*.*")
	for round, c := range []struct {
		nc  *nats.Conn
		dir intake.Directory
	}{{h.nc, h.dir}, {plainConn, h.dir}, {h.nc, slowPathDirectory{h.dir}}} {
		b, err := intake.New(c.nc, h.engine.Node(), complete(intake.Deps{Runs: slowPathRuns{}}, c.dir), intake.Options{QueueLength: 4096})
		testkit.Must(t, err)
		t.Cleanup(func() { testkit.Must(t, b.Stop(waitContext(t))) })
		testkit.Must(t, b.Start(waitContext(t)))
		random, sent := rand.New(rand.NewPCG(1, uint64(round))), map[string][]string{}
		const n = 2000
		for i := range n {
			subject, id := fmt.Sprintf("status.c%d.engine", 1+random.IntN(2)), fmt.Sprint(round, "-", i)
			text := "plain"
			switch random.IntN(100) {
			case 0, 1, 2:
				text = "detour"
			case 3:
				text = strings.Repeat("x", 10<<10)
			case 4, 5:
				h.dir.mu.Lock()
				h.dir.uncached = map[status.ConversationID]bool{"c1": random.IntN(4) == 0}
				h.dir.mu.Unlock()
			case 6, 7, 8, 9, 10, 11:
				testkit.Must(t, service.FlushWithContext(waitContext(t))) // lets the workers become idle
			}
			sent[subject] = append(sent[subject], id)
			testkit.Must(t, service.PublishMsg(&nats.Msg{
				Subject: subject, Header: nats.Header{"Own": {"a: b", id}},
				Data: fmt.Appendf(nil, `{"id":%q,"priority":"high","text":%q}`, id, text),
			}))
		}
		for range n {
			m, err := listener.NextMsgWithContext(waitContext(t))
			testkit.Must(t, err)
			var got status.Message
			testkit.Must(t, json.Unmarshal(m.Data, &got))
			id := sent[m.Subject][0]
			sent[m.Subject] = sent[m.Subject][1:]
			header := fmt.Sprint(m.Header["Own"], m.Header[status.HeaderMsgID], m.Header[status.HeaderID], m.Header[status.HeaderPriority])
			want := fmt.Sprintf("[a: b %s] [%s.%[1]s] [%[1]s] [high]", id, strings.TrimPrefix(m.Subject, "status."))
			if got.ID != id || got.Category != "engine" || header != want {
				t.Fatalf("round %d: got %s with %s, want %s with %s", round, got.ID, header, id, want)
			}
		}
		testkit.Must(t, b.Stop(waitContext(t)))
	}
}
