package external_test

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	natstest "github.com/nats-io/nats-server/v2/test"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func startDirectory(t *testing.T, opts external.Options) *external.Directory {
	t.Helper()
	d, err := external.New(opts, slog.New(slog.DiscardHandler))
	testkit.Must(t, err)
	testkit.Must(t, d.Start(t.Context()))
	t.Cleanup(func() { _ = d.Stop(t.Context()) })
	return d
}

func awaitDown(t *testing.T, d *external.Directory, want bool) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint("Down is ", want), func() bool {
		stats, ok := d.Stats()
		return ok && stats.Down == want
	})
}

func TestStatsReportMissingResponder(t *testing.T) {
	t.Parallel()
	srv := natstest.RunServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoLog: true, NoSigs: true})
	t.Cleanup(srv.Shutdown)
	nc, err := nats.Connect(srv.ClientURL(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	d := startDirectory(t, external.Options{Kind: external.NATS, Connect: func() (*nats.Conn, error) { return nc, nil }})
	awaitDown(t, d, true)
	_, err = nc.Subscribe("directory.check", func(m *nats.Msg) { _ = m.Respond([]byte(`{"allowed":false}`)) })
	testkit.Must(t, err)
	awaitDown(t, d, false)

	if d.AnswersLookups() {
		t.Error("a ping counts as a lookup")
	}
	testkit.Eventually(t, "the directory answers", func() bool {
		_, _ = d.AdmitsUncached(t.Context(), "c1", "alice")
		return d.AnswersLookups()
	})
}
