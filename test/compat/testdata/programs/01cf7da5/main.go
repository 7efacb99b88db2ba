// This program was written against 01cf7da5.
package main

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/status"
)

func run() {
	o := get(config.Parse("statuswire.conf", fmt.Appendf(nil, `token { secret: %q }, directory { kind: token }`, secret)))
	o.Metrics = app.MetricsNone
	o.AdminHTTP = app.AdminOnHTTP
	o.Engine.ReadyTimeout = time.Minute
	server := start(o)
	publish(server, "alice-1", "one", "two", "three")
	publish(server, "bob-1", "private")

	signed := get(broadcaster.SignToken(secret, "alice", broadcaster.TokenOptions{
		Conversations: func(user status.UserID) []string { return []string{string(user) + "-*"} },
	}))
	code, body := history(server, "alice-1", signed)
	expect("the history under the prefix: "+body, code, http.StatusOK)
	code, body = history(server, "bob-1", signed)
	expect("another history: "+body, code, http.StatusNotFound)

	beginWithHistory(server, signed)
	check(server.Stop(ctx))
}

// beginWithHistory is a plain NATS client that receives the newest statuses, and then a live one.
func beginWithHistory(server *app.App, token string) {
	url := strings.Replace(server.Endpoints().HTTP, "http", "ws", 1) + "/?history=2"
	nc := get(nats.Connect(url, nats.Token(token), nats.Timeout(time.Minute)))
	defer nc.Close()
	sub := get(nc.SubscribeSync("status.alice-1.*"))
	next := func(text string) *nats.Msg {
		m := get(sub.NextMsgWithContext(ctx))
		expect(fmt.Sprintf("%s has the text %q", m.Data, text), strings.Contains(string(m.Data), `"`+text+`"`), true)
		return m
	}
	expect("the first header", next("two").Header.Get("Status-History"), "start")
	next("three")
	publish(server, "alice-1", "live")
	next("live")
}
