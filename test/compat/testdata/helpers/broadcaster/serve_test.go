package broadcaster_test

import (
	"context"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/status"
)

// serve returns a service's connection to a server with the conversation c1, and a function that
// stops both. The released one assembles its server from internal packages.
func serve() (*nats.Conn, func()) {
	exitOnError := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "statuswire")
	exitOnError(err)
	opts := app.Options{DataDir: dir, HTTP: "127.0.0.1:0"}
	opts.Engine.Listen = "127.0.0.1:0"
	server, err := app.New(opts)
	exitOnError(err)
	exitOnError(server.Start(ctx))
	connect := func(key string, opts ...nats.Option) *nats.Conn {
		login, err := nats.NkeyOptionFromSeed(filepath.Join(dir, "keys", key+".nk"))
		exitOnError(err)
		nc, err := nats.Connect(server.Endpoints().NATS, append(opts, login, nats.Timeout(time.Minute))...)
		exitOnError(err)
		return nc
	}
	operator := connect("operator", nats.CustomInboxPrefix(status.InboxOperator))
	defer operator.Close()
	_, err = adminclient.New(operator, admin.OperatorName).Create(ctx, admin.CreateRequest{ID: "c1", Owner: "ann"})
	exitOnError(err)
	service := connect("service")
	return service, func() {
		service.Close()
		exitOnError(server.Stop(ctx))
		exitOnError(os.RemoveAll(dir))
	}
}
