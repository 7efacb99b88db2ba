//go:build integration

package gateway_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestPhoenixRejoinContinuesChannel(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	p := r.openPage(`{"categories":["engine","error"]}`, `"tool","info"`)
	p.change("unsubscribe", `"info","engine"`, `["error","tool"]`)
	r.store("c1", "tool", "seen")
	p.expectStatus("seen")
	r.disconnect(p)
	r.store("c1", "info", "unwanted")
	r.store("c1", "tool", "missed")

	fresh := r.openPage(`{}`, ``)
	fresh.expectCategories(``)
	p.reconnect()
	p.expectStatus("missed")
	p.expectCategories(`"error","tool"`)

	r.disconnect(p, fresh)
	p.params = `{"categories":["engine","workflow"]}`
	p.reconnect()
	p.expectCategories(`"tool","workflow"`)
	fresh.reconnect()
	fresh.expectCategories(``)
}

func TestPhoenixRejoinAfterChannelError(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	p := r.openPage(`{}`, `"tool"`)
	r.disconnect(p)
	r.store("c1", "tool", "missed")
	r.gateway.LookAgain(time.Now(), false) // so that nothing is replayed from memory
	r.reads.failReplays(errors.New("the stream is away"))
	p.reconnect()
	p.expect("phx_error")
	r.reads.failReplays(nil)
	p.request("phx_join", `{}`)
	p.expectJoined()
	p.expectStatus("missed")
}

func TestPhoenixRejoinThatTimesOutOnSlowLinkKeepsChannel(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{ReceiptInterval: time.Millisecond})
	r.members.set("c2", "alice", true)
	p := r.openPage(`{}`, `"tool"`)
	r.disconnect(p)
	padding := strings.Repeat("x", 10<<10)
	for i := range 100 {
		r.store("c1", "tool", fmt.Sprint(i, padding))
	}

	// The client answers one ping, on account of another channel, and then its link stalls.
	p.phoenixSocket = r.connect("alice")
	p.ref++
	p.send(`["%[1]d","%[1]d","status:c2","phx_join",{"categories":["tool"]}]`, p.ref)
	p.expect(`"status":"ok"`)
	r.store("c2", "tool", "other")
	p.answer(ws.OpPing, ws.OpPong)
	p.request("phx_join", `{}`)
	p.skipTo(`"status:c1","phx_reply"`)
	time.Sleep(5 * time.Second) // the client's join timeout
	p.request("phx_leave", `{}`)
	if frames := p.skipTo("phx_close"); frames > 12 {
		t.Errorf("the reply waited behind %d frames", frames)
	}

	p.request("phx_join", `{}`)
	p.expectJoined()
	testkit.Must(t, wsutil.WriteClientMessage(p.conn, ws.OpPong, []byte("2"))) // the link has recovered
	p.expectStatus(fmt.Sprint(0, padding))
}

// skipTo reads up to the frame that contains text, and returns the number of frames before it.
func (p *phoenixPage) skipTo(text string) (skipped int) {
	for !strings.Contains(string(p.read().Payload), text) {
		skipped++
	}
	return skipped
}

// A proxy can send pings of its own, and the client may answer only that one.
func TestPhoenixUnansweredPingIsRepeatedDuringReplay(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	p := r.openPage(`{}`, `"tool"`)
	r.disconnect(p)
	const count = 20
	for i := range count {
		r.store("c1", "tool", fmt.Sprint(i, strings.Repeat("x", 10<<10)))
	}
	p.phoenixSocket = r.connect("alice")
	p.request("phx_join", `{}`)
	ignored := false
	for f := p.readAny(); !strings.Contains(string(f.Payload), fmt.Sprintf(`"text":"%dx`, count-1)); f = p.readAny() {
		switch {
		case f.Header.OpCode != ws.OpPing:
		case string(f.Payload) == "2" && !ignored:
			ignored = true
		default:
			testkit.Must(t, wsutil.WriteClientMessage(p.conn, ws.OpPong, f.Payload))
		}
	}
	if !ignored {
		t.Error("the replay ended without a second ping")
	}
}
