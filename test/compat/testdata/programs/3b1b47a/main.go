// This program was written against 3b1b47a.
package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/edge"
	"github.com/statuswire/statuswire/gateway"
	"github.com/statuswire/statuswire/status"
)

func run() {
	expect("AskedBy", strings.HasSuffix(status.AskedBy("edge.c1.join", "alice", "n1"), ".n1"), true)

	o := get(config.Parse("statuswire.conf", fmt.Appendf(nil, `token { secret: %q, issuer: replaced }`, secret)))
	o.Token.Issuers[0].Name, o.Token.Issuers[0].Audience, o.Token.Issuers[0].UserClaim = "shop", "web", "sub"
	o.Token.Leeway, o.Token.CacheBytes = time.Second, 1<<20
	check(o.Token.Validate())
	o.Metrics, o.Edge, o.Gateway = app.MetricsOnHTTP, edge.DefaultOptions(), gateway.DefaultOptions()
	o.Directory.Kind = "kv"
	o.Engine.Retention.MaxPerSubject, o.Engine.ReadyTimeout, o.Engine.MaxClients = 2, time.Minute, 500
	o.Edge.AtOnce, o.Edge.Waiting = 8, 64
	o.Gateway.MaxVerdicts, o.Gateway.Idle.PerUser, o.Gateway.CloseSpread = 32, 4, time.Millisecond
	o.Gateway.Limits.Categories.Value = 12
	o.Marks.MaxKeys, o.Fanout.TailBytes, o.Broadcaster.Workers, o.Callout.Workers = 100, 1<<20, 2, 2
	server := start(o)
	expect("metrics", server.Endpoints().Metrics, server.Endpoints().HTTP+"/metrics")
	administer(server)
	check(server.Stop(ctx))
}

func administer(server *app.App) {
	nc := connect(server, "operator", nats.CustomInboxPrefix(status.InboxOperator))
	defer nc.Close()
	client := adminclient.New(nc, admin.OperatorName)

	get(client.Create(ctx, admin.CreateRequest{ID: "c1", Owner: "alice"}))
	_, err := client.Show(ctx, "c2")
	expect("a missing conversation is ErrNotFound", errors.Is(err, admin.ErrNotFound) && !errors.Is(err, adminclient.ErrNoService), true)
	expect("members after Add", len(get(client.Add(ctx, "c1", "bob")).Members), 1)
	expect("imported", get(client.Import(ctx, strings.NewReader(`{"id":"c2","owner":"carol"}`), nil)).Created, 1)
	expect("conversations", len(get(client.List(ctx, ""))), 2)
	expect("subscribers", get(client.Subscribers(ctx, "c2")).Subscribers.Connections, 0)
	expect("nodes", len(get(client.Nodes(ctx))), 1)
	expect("there are keys", len(get(client.Keys(ctx))) > 0, true)
	sessions, silent, err := client.Sessions(ctx, "carol")
	check(err)
	expect("sessions of carol and silent nodes", len(sessions)+len(silent), 0)
	expect("kicked", get(client.Kick(ctx, "carol", "")).Kicked, 0)

	checkTokensAndRetention(server, "c1")
	expect("purged", get(client.Delete(ctx, "c1")), 2)
}
