//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var streamReplicas = flag.Int("stream.replicas", 1, "on how many servers the external stream's tests keep their stream")

// theirStream is a team's servers with a stream, and the connection of one of its services.
type theirStream struct {
	*theirServer   // the one to which Statuswire connects
	servers        []*theirServer
	routes         []string // empty for a single server
	name, storeDir string
	nc             *nats.Conn
	js             jetstream.JetStream
}

func theirUsers(permissions string) string {
	return `authorization { users: [{ user: app, password: app }, { user: statuswire, password: statuswire, permissions: { ` + permissions + ` } }] }`
}

func newTheirStream(t *testing.T, name string, replicas int) *theirStream {
	s := &theirStream{name: name, storeDir: t.TempDir()}
	for replicas > 1 && len(s.routes) < replicas {
		s.routes = append(s.routes, freeAddress(t))
	}
	return s
}

// startTheirStream starts a server for each replica. The default is -stream.replicas.
func startTheirStream(t *testing.T, config jetstream.StreamConfig) *theirStream {
	t.Helper()
	config.Replicas = cmp.Or(config.Replicas, *streamReplicas)
	s := newTheirStream(t, config.Name, config.Replicas)
	for i := range config.Replicas {
		s.servers = append(s.servers, startTheirServer(t, s.confOf(i, "", `publish: ">"`)))
	}
	s.theirServer = s.servers[0]
	s.connect(t, nats.UserInfo("app", "app"))
	s.create(t, config)
	return s
}

func (s *theirStream) connect(t *testing.T, options ...nats.Option) {
	t.Helper()
	s.nc = connectToTheirs(t, urlsOf(s.theirServer), options...)
	var err error
	s.js, err = jetstream.New(s.nc, longJetStreamTimeout)
	testkit.Must(t, err)
}

// create waits until a new cluster has a leader.
func (s *theirStream) create(t *testing.T, config jetstream.StreamConfig) {
	t.Helper()
	var err error
	isCreated := testkit.Poll(func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = s.js.CreateStream(ctx, config)
		return err == nil
	})
	if !isCreated {
		t.Fatal(err)
	}
}

func (s *theirStream) confOf(server int, limits, permissions string) string {
	conf := fmt.Sprintf("jetstream { store_dir: \"%s/%d\", limits { %s } }\n%s\n", s.storeDir, server, limits, theirUsers(permissions))
	return conf + s.clusterConfOf(server)
}

func (s *theirStream) clusterConfOf(server int) string {
	if len(s.routes) == 0 {
		return ""
	}
	// Clients must not learn a way around a test's proxy.
	return fmt.Sprintf("server_name: theirs%d\ncluster { name: theirs, no_advertise: true, listen: %q, routes: [\"nats://%s\"] }",
		server, s.routes[server], strings.Join(s.routes, `", "nats://`))
}

// crashAndPermit restarts their servers with other permissions for Statuswire.
func (s *theirStream) crashAndPermit(t *testing.T, permissions string) {
	t.Helper()
	s.crashAndConfigure(t, "", permissions)
}

func (s *theirStream) crashAndConfigure(t *testing.T, limits, permissions string) {
	t.Helper()
	for _, server := range s.servers {
		server.kill()
	}
	for i, server := range s.servers {
		server.configure(t, s.confOf(i, limits, permissions))
		server.start(t)
	}
	s.awaitLeader(t)
}

// awaitLeader returns the stream's state, once it has a leader.
func (s *theirStream) awaitLeader(t *testing.T) (info *jetstream.StreamInfo) {
	t.Helper()
	testkit.Eventually(t, "their stream has a leader", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		stream, err := s.js.Stream(ctx, s.name)
		if err != nil {
			return false
		}
		info = stream.CachedInfo()
		return info.Cluster.Leader != ""
	})
	return info
}

// consumerInfo returns nil while the consumer is missing, or has no leader.
func (s *theirStream) consumerInfo(t *testing.T) *jetstream.ConsumerInfo {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	consumer, err := s.js.Consumer(ctx, s.name, "statuswire")
	if err != nil {
		return nil
	}
	return consumer.CachedInfo()
}

func (s *theirStream) flags(t *testing.T, settings string) []string {
	return externalNATSFlags(t, "nats://statuswire:statuswire@"+s.Address, settings)
}

// link starts a Statuswire with the conversation c1.
func (s *theirStream) link(t *testing.T, settings string) *statuswire {
	t.Helper()
	ours := startStatuswire(t, s.flags(t, settings)...)
	ours.run(t, "conversation", "create", "c1", "--owner", "alice")
	ours.awaitLog(t, "receiving statuses from the external NATS")
	return ours
}

func (s *theirStream) publish(t *testing.T, subject string, bodies ...string) {
	t.Helper()
	for _, body := range bodies {
		_, err := s.js.Publish(t.Context(), subject, []byte(body))
		testkit.Must(t, err)
	}
}

// awaitDrained waits until Statuswire has acknowledged every message.
func (s *theirStream) awaitDrained(t *testing.T) {
	t.Helper()
	var acknowledged uint64
	for isDrained := false; !isDrained; {
		before := acknowledged
		testkit.Eventually(t, "more of the stream is read", func() bool {
			last := s.awaitLeader(t).State.LastSeq
			info := s.consumerInfo(t)
			if info == nil {
				return false
			}
			acknowledged = info.AckFloor.Stream
			isDrained = info.Delivered.Stream >= last && info.NumAckPending == 0
			return isDrained || acknowledged > before
		})
	}
}
