// This program was written against eef58af.
package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/edge"
	"github.com/statuswire/statuswire/gateway"
	"github.com/statuswire/statuswire/status"
)

func run() {
	expect("IsReserved", status.IsReserved("ingest.c1.engine") && !status.IsReserved("_INBOX.1"), true)
	expect("DemoStranger", app.DemoStranger, "mallory")
	loadTokenSettings()

	o := app.Options{Demo: true, Edge: edge.DefaultOptions(), Gateway: gateway.DefaultOptions()}
	o.Token.Secret, o.Token.Issuer, o.Token.Audience, o.Token.Leeway = []byte(secret), "shop", "web", time.Second
	check(o.Token.Validate())
	o.Engine.Replicas, o.Engine.Retention.MaxPerSubject, o.Engine.ReadyTimeout = 1, 2, time.Minute
	o.Edge.Workers, o.Edge.QueueLength = o.Edge.Workers/2, 64
	o.Gateway.MaxLinks, o.Gateway.MaxControlLineBytes, o.Gateway.CloseSpread = o.Gateway.MaxLinks/2, 128<<10, time.Millisecond
	o.Gateway.Limits.Categories.Value = 12
	o.Marks.MaxKeys, o.Broadcaster.Workers, o.Callout.Workers = 100, 2, 2
	server := start(o)
	administer(server)
	check(server.Stop(ctx))
}

func loadTokenSettings() {
	file := filepath.Join(dataDir, "token.secret")
	check(os.WriteFile(file, []byte(secret+"\n"), 0o600))
	o := get(config.Parse(filepath.Join(dataDir, "statuswire.conf"), []byte(`token { secret_file: "token.secret", issuer: shop, audience: web }`)))
	expect("loaded token settings", string(o.Token.Secret)+o.Token.Issuer+o.Token.Audience, secret+"shopweb")
}

func administer(server *app.App) {
	nc := connect(server, "operator")
	defer nc.Close()
	var client *admin.Client = admin.NewClient(nc)

	expect("owner of the demo", get(client.Show(ctx, app.DemoConversation)).Owner, app.DemoOwner)
	get(client.Create(ctx, admin.CreateRequest{ID: "c1", Owner: "alice"}))
	_, err := client.Create(ctx, admin.CreateRequest{ID: "c1", Owner: "bob"})
	expect("creating twice is ErrExists", errors.Is(err, admin.ErrExists) && !errors.Is(err, admin.ErrNoService), true)
	expect("members after Add", len(get(client.Add(ctx, "c1", "bob")).Members), 1)
	expect("members after Remove", len(get(client.Remove(ctx, "c1", "bob")).Members), 0)
	expect("categories after AddCategory", len(get(client.AddCategory(ctx, "c1", "deploy")).Categories), 1)
	expect("categories after RetireCategory", len(get(client.RetireCategory(ctx, "c1", "deploy")).Categories), 0)

	imported := get(client.Import(ctx, strings.NewReader(`{"id":"c2","owner":"carol"}`+"\n"+`{"id":"c 3","owner":"carol"}`+"\n"), nil))
	expect("created, failed and the line of the error", [3]int{imported.Created, imported.Failed, imported.Errors[0].Line}, [3]int{1, 1, 2})
	expect("conversations of carol", len(get(client.List(ctx, "carol"))), 1)
	expect("sessions of carol", len(get(client.Sessions(ctx, "carol"))), 0)
	expect("kicked", get(client.Kick(ctx, "carol", "")), 0)

	checkTokensAndRetention(server, "c1")
	expect("purged", get(client.Delete(ctx, "c1")), 2)
}
