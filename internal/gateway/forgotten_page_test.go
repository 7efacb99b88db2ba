package gateway_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/gateway"
)

func TestNamedPageWithoutHistoryLearnsOfLostCheckpoint(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t, withCheckpoints(t, checkpoint.Options{MaxKeys: 1}))
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.*", "1")
	r.storeAll("engine", "seen")
	b.expectStatus("seen", historyMark)
	b.ackPing()
	r.resetConn(b)
	r.resetConn(r.loginNamed("alice", tabName+"-that-evicts-it"))
	r.storeAll("engine", "missed")

	b = r.loginNamed("alice", tabName)
	b.sub("status.c1.*", "1")
	r.storeAll("engine", "after the gap", "next")
	b.expectStatus("after the gap", historyMark)
	b.expectStatus("next", "")
}

// The server knows neither page. Only the second one's refs show that it has been here before.
func TestPhoenixPageLearnsOfLostCheckpoint(t *testing.T) {
	t.Parallel()
	for _, lastRef := range []int{5, 500} {
		r := newPhoenixFixture(t, gateway.Options{}, withCheckpoints(t, checkpoint.Options{}))
		p := &phoenixPage{fixture: r, params: `{"categories":["engine"]}`, ref: lastRef}
		p.phoenixSocket = r.connect("alice")
		p.request("phx_join", p.params)
		p.expect(`"status":"ok"`)
		if lastRef == 500 {
			p.expect(`"gap",{"first_seq":`)
		}
		p.expect("presence_state")

		p.conn.Close() // the mark outlasts a rejoin
		p.reconnect()
		r.storeAll("engine", "after the gap", "next")
		p.expect(`"history_start":true,"metadata":{},"text":"after the gap"`)
		p.expect(`","metadata":{},"text":"next"`)
	}
}
