//go:build integration

package gateway_test

import (
	"errors"
	"testing"
	"time"

	"github.com/statuswire/statuswire/gateway"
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
