package broadcaster_test

import (
	"context"
	"log"
	"os"
	"path/filepath"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// liveServer is a whole server with the conversation c1, which belongs to ann. Examples use it too,
// so a failure to set it up ends the process.
type liveServer struct {
	app      *app.App
	dir      string
	operator *adminclient.Client

	mu    sync.Mutex // guards conns
	conns []*nats.Conn
}

func exitOn(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func get[T any](value T, err error) T {
	exitOn(err)
	return value
}

func startServer(opts app.Options) *liveServer {
	s := &liveServer{dir: get(os.MkdirTemp("", "statuswire"))}
	opts.DataDir, opts.HTTP, opts.Engine.Listen = s.dir, "127.0.0.1:0", "127.0.0.1:0"
	s.app = get(app.New(opts))
	exitOn(s.app.Start(context.Background()))
	s.operator = adminclient.New(s.dial(s.builtInKey("operator"), nats.CustomInboxPrefix(status.InboxOperator)), admin.OperatorName)
	get(s.operator.Create(context.Background(), admin.CreateRequest{ID: "c1", Owner: "ann"}))
	return s
}

func (s *liveServer) stop() {
	for _, nc := range s.conns {
		nc.Close()
	}
	exitOn(s.app.Stop(context.Background()))
	exitOn(os.RemoveAll(s.dir))
}

func (s *liveServer) dial(opts ...nats.Option) *nats.Conn {
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	nc := get(nats.Connect(s.app.Endpoints().NATS, append(opts, quiet, nats.Timeout(testkit.WaitLimit))...))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = append(s.conns, nc)
	return nc
}

func (s *liveServer) subscribe(subject string) *nats.Subscription {
	nc := s.dial(s.builtInKey("service"))
	sub := get(nc.SubscribeSync(subject))
	exitOn(nc.FlushTimeout(testkit.WaitLimit))
	return sub
}

func (s *liveServer) builtInKey(name string) nats.Option {
	return get(nats.NkeyOptionFromSeed(filepath.Join(keys.Dir(s.dir), name+".nk")))
}

// newKey creates a named key, and returns the option that logs in with it.
func (s *liveServer) newKey(request admin.CreateKeyRequest) nats.Option {
	pair := get(nkeys.CreateUser())
	request.Public = get(pair.PublicKey())
	get(s.operator.CreateKey(context.Background(), request))
	return nats.Nkey(request.Public, pair.Sign)
}

// newToken creates a service key with every right.
func (s *liveServer) newToken(name string) string {
	request := admin.CreateKeyRequest{Name: name, Role: "service", ActForUsers: true, ManageConversations: true}
	return get(s.operator.CreateBearerKey(context.Background(), request)).Token
}

func (s *liveServer) tokenSecret() string { return string(get(keys.ReadTokenSecret(s.dir))) }

// serve starts a server. It returns a service's NATS connection and a function that stops the server.
func serve() (*nats.Conn, func()) {
	s := startServer(app.Options{})
	return s.dial(s.builtInKey("service")), s.stop
}

// connect starts a server. It returns a publisher and a function that stops the server.
func connect() (*broadcaster.Publisher, func()) {
	s := startServer(app.Options{})
	return get(broadcaster.Connect(s.app.Endpoints().HTTP, s.newToken("example"))), s.stop
}
