//go:build integration

package app_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const batchSubject = "act.~batch.agent"

func batchTo(conversations ...string) string {
	var items []string
	for _, c := range conversations {
		items = append(items, fmt.Sprintf(`{"conversation":%q,"status":{"category":"tool","text":"x"}}`, c))
	}
	return "[" + strings.Join(items, ",") + "]"
}

func TestOversizedNATSBatchIsRefused(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	nc := s.natsKey(t, "agent", unlimited)
	wantPart(t, sendRequest(t, nc, batchSubject, batchTo(strings.Fields(strings.Repeat("c ", 257))...))(), "more than 256 statuses")
	wantPart(t, sendRequest(t, nc, batchSubject, `{"text":"x"}`)(), "must be a JSON array")
	wantPart(t, sendRequest(t, nc, batchSubject, batchTo("c"))(), `"seq":1,`)
}

func TestSlowLookupDelaysNoOtherStatusOfBatch(t *testing.T) {
	t.Parallel()
	var s runsServer
	s.app, s.operator = startAdminAPI(t, app.Options{Directory: external.Options{Kind: external.NATS}})
	pair, err := nkeys.CreateUser()
	testkit.Must(t, err)
	public, err := pair.PublicKey()
	testkit.Must(t, err)
	s.operator.want(t, "POST /keys", fmt.Sprintf(`{"name":"app","role":"responder","public":%q}`, public), http.StatusCreated, "")
	responder := s.connect(t, nats.Nkey(public, pair.Sign))
	_, err = responder.Subscribe("directory.check", func(m *nats.Msg) {
		if !strings.Contains(string(m.Data), "slow") {
			_ = m.Respond([]byte(`{"allowed":true}`)) // a failure fails the publish
		}
	})
	testkit.Must(t, err)
	testkit.Must(t, responder.FlushTimeout(testkit.WaitLimit))

	nc := s.natsKey(t, "agent", unlimited)
	want := regexp.MustCompile(`^\{"results":\[\{"error":.*"alone":true\},\{"seq":\d+`)
	testkit.Eventually(t, "the known conversation's status is stored, and the other is handed back", func() bool {
		sendRequest(t, nc, "status.c.tool", `{"text":"x"}`)()
		return want.Match(sendRequest(t, nc, batchSubject, batchTo("slow", "c"))())
	})
}

func TestBatchItemIsRetriedAloneWithItsID(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	nc := s.natsKey(t, "agent", unlimited)
	s.service.want(t, "PUT /c/runs/r", `{"timeout":"1h"}`, 200, "")
	const delta = `{"category":"tool","run":"r","append":"a","text":"x"}`
	for _, id := range []string{"own", new(runop.DeltaIDs).Next()} {
		item := fmt.Sprintf(`[{"conversation":"c","status":%s,"id":%q}]`, delta, id)
		wantPart(t, sendRequest(t, nc, batchSubject, item)(), `"duplicate":false}`) // and no pace, on a quiet server
		reply, err := nc.RequestMsg(&nats.Msg{Subject: "status.c.tool", Header: nats.Header{nats.MsgIdHdr: {id}}, Data: []byte(delta)}, testkit.WaitLimit)
		testkit.Must(t, err)
		wantPart(t, reply.Data, `"duplicate":true`)
	}
	s.service.want(t, "GET /c/runs/r", "", 200, `"a":"xx"`)
}
