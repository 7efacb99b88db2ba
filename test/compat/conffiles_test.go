//go:build compat

package compat

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestReleasedNATSConfIsEmbedded(t *testing.T) {
	t.Parallel()
	want := regexp.MustCompile(`(?m)^ *#.*\n`).ReplaceAllString(latest.file(t, "nats.conf"), "")
	if path := "internal/store/natsconf/nats-" + latest.Name + ".conf"; readFile(t, repoRoot(t), path) != want {
		t.Errorf("%s differs from the release's nats.conf without its comment lines", path)
	}
}

// Such a copy would otherwise load, and lack permissions that the server needs.
func TestCopiesOfEarlierNATSConfsAreRefused(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		_, err := output(t.TempDir(), currentBinary(t), "check", "--nats", filepath.Join(r.Source(t), "nats.conf"))
		if r.file(t, "nats.conf") == latest.file(t, "nats.conf") {
			testkit.Must(t, err)
		} else if err == nil || !strings.Contains(err.Error(), "keep only your own lines") {
			t.Errorf("got %v, want a refusal with the remedy", err)
		}
	})
}

// An operator keeps edited copies of the release's two files. They must load, and the
// edits must stay in effect.
func TestReleasedConfigFilesStillLoad(t *testing.T) {
	t.Parallel()
	settings := strings.NewReplacer("max_per_subject: 10000", "max_per_subject: 77", "127.0.0.1:9464", addresstest.Free(t), "127.0.0.1:8081", addresstest.Free(t)).Replace(latest.file(t, defaultSettings))
	flags := []string{
		"--config", tempFile(t, "statuswire.conf", settings),
		"--nats", tempFile(t, "nats.conf", latest.file(t, "nats.conf")+"\nserver_name: edited\nmax_payload: 2MB\n"),
	}
	n := newNode(t).start(t, latest.Binary(t), flags...)
	n.cli(t, "conversation", "create", "c1", "--owner", "alice")
	n.stop(t)

	_, err := output(n.dir, currentBinary(t), append([]string{"check"}, flags...)...)
	testkit.Must(t, err)
	n.start(t, currentBinary(t), flags...)
	service := n.connect(t, "service")
	if nc := service.Conn(); nc.ConnectedServerName() != "edited" || nc.MaxPayload() != 2<<20 {
		t.Errorf("nats.conf is not in effect: server_name %q, max_payload %d", nc.ConnectedServerName(), nc.MaxPayload())
	}
	_, sub := n.subscribe(t, n.token(t, "alice"), "status.c1.engine")
	publishText(t, service, "status.c1.engine", "hello")
	awaitText(t, sub, "hello")

	stream, err := n.operator(t).Stream(t.Context(), "STATUS")
	testkit.Must(t, err)
	if limit := stream.CachedInfo().Config.MaxMsgsPerSubject; limit != 77 {
		t.Errorf("statuswire.conf is not in effect: max_per_subject is %d", limit)
	}
	// Features that the release did not have need no change to its files.
	n.cli(t, "key", "create", "ci", "--role", "service", "--conversation", "c")
	worker, err := stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "worker", AckPolicy: jetstream.AckExplicitPolicy})
	testkit.Must(t, err)
	ackNext(t, worker, "hello")
	checkRuns(t, n)
}
