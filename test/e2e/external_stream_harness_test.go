//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// theirStream is a team's server with a stream, and the connection of one of its services.
type theirStream struct {
	*theirServer
	name, storeDir string
	nc             *nats.Conn
	js             jetstream.JetStream
}

func theirUsers(permissions string) string {
	return `authorization { users: [{ user: app, password: app }, { user: statuswire, password: statuswire, permissions: { ` + permissions + ` } }] }`
}

func startTheirStream(t *testing.T, config jetstream.StreamConfig) *theirStream {
	t.Helper()
	s := &theirStream{name: config.Name, storeDir: t.TempDir()}
	s.theirServer = startTheirServer(t, s.confWith(`publish: ">"`))
	s.nc = connectToTheirs(t, urlsOf(s.theirServer), nats.UserInfo("app", "app"))
	var err error
	s.js, err = jetstream.New(s.nc, longJetStreamTimeout)
	testkit.Must(t, err)
	_, err = s.js.CreateStream(t.Context(), config)
	testkit.Must(t, err)
	return s
}

func (s *theirStream) confWith(permissions string) string {
	return fmt.Sprintf("jetstream { store_dir: %q }\n%s", s.storeDir, theirUsers(permissions))
}

// crashAndPermit restarts their server with other permissions for Statuswire.
func (s *theirStream) crashAndPermit(t *testing.T, permissions string) {
	t.Helper()
	s.kill()
	s.configure(t, s.confWith(permissions))
	s.start(t)
	testkit.Eventually(t, "their stream is back", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := s.js.Stream(ctx, s.name)
		return err == nil
	})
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
			stream, err := s.js.Stream(t.Context(), s.name)
			testkit.Must(t, err)
			consumer, err := stream.Consumer(t.Context(), "statuswire")
			if err != nil {
				return false
			}
			info := consumer.CachedInfo()
			acknowledged = info.AckFloor.Stream
			isDrained = info.Delivered.Stream >= stream.CachedInfo().State.LastSeq && info.NumAckPending == 0
			return isDrained || acknowledged > before
		})
	}
}
