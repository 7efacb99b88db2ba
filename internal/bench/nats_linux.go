package bench

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// serveNATS runs a plain nats-server with a WebSocket listener, without authentication, TLS or
// compression. If storeDir is set, JetStream stores there and syncs as often as in Statuswire.
// routes has the addresses of a cluster, beginning with this server's, or is empty.
func serveNATS(storeDir string, routes []string, stdin io.Reader, stdout io.Writer) error {
	opts := &natsserver.Options{
		Host:         "127.0.0.1",
		Port:         natsserver.RANDOM_PORT,
		JetStream:    storeDir != "",
		StoreDir:     storeDir,
		SyncInterval: time.Second,
		NoSigs:       true,
		NoLog:        true,
		Websocket:    natsserver.WebsocketOpts{Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, NoTLS: true},
	}
	if len(routes) > 0 {
		own, err := netip.ParseAddrPort(routes[0])
		if err != nil {
			return err
		}
		opts.ServerName = fmt.Sprint("bench", own.Port())
		opts.Cluster = natsserver.ClusterOpts{Name: "bench", Host: own.Addr().String(), Port: int(own.Port())}
		opts.Routes = natsserver.RoutesFromStr("nats://" + strings.Join(routes, ",nats://"))
	}
	srv, err := natsserver.NewServer(opts)
	if err != nil {
		return err
	}
	srv.Start()
	defer srv.Shutdown()
	const timeout = 10 * time.Second
	if !srv.ReadyForConnections(timeout) {
		return fmt.Errorf("nats-server is not ready after %v", timeout)
	}
	fmt.Fprintln(stdout, strings.TrimPrefix(srv.WebsocketURL(), "ws://"))
	fmt.Fprintln(stdout, srv.ClientURL())
	waitForEOF(stdin)
	return nil
}

// natsServer is the publisher's side of serveNATS.
type natsServer struct {
	child    *process
	address  string
	subjects int
	nc       *nats.Conn
}

func (e *env) startNATS(opts Options) (server, error) {
	p, address, url, err := e.startServerProcess(opts.Self, RawNATS)
	if err != nil {
		return nil, err
	}
	nc, err := nats.Connect(url)
	if err != nil {
		return nil, err
	}
	e.onStop(nc.Close)
	return &natsServer{p, address, opts.Row.Subjects, nc}, nil
}

func (s *natsServer) process() *process { return s.child }

func (s *natsServer) socketSpec(row Row) (socketSpec, error) {
	return socketSpec{Server: RawNATS, Address: s.address, Row: row}, nil
}

// publish adds the headers of a stored status, so that clients receive the same bytes as from
// Statuswire.
func (s *natsServer) publish(number int, payload []byte) error {
	sequence, last := sequenceHeaders(number, s.subjects)
	header := nats.Header{"Nats-Last-Sequence": {last}, "Nats-Sequence": {sequence}}
	return s.nc.PublishMsg(&nats.Msg{Subject: subjectOf(number % s.subjects), Header: header, Data: payload})
}

func (s *natsServer) flush(ctx context.Context) error { return s.nc.FlushWithContext(ctx) }
