//go:build compat

package compat

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/queuetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Release 0.7 keeps its position in an external stream in two places: in its consumer there, and in the
// statuses that it has stored. The second is enough to store nothing twice.
func TestExternalStreamContinuesAtReleasedPosition(t *testing.T) {
	t.Parallel()
	forEachChangeSince(t, "0.7", checkExternalStream)
}

func checkExternalStream(t *testing.T, before, after string) {
	external := queuetest.StartServer(t)
	stream, err := external.CreateStream(t.Context(), jetstream.StreamConfig{Name: "QUEUE", Subjects: []string{"queue.*.*"}})
	testkit.Must(t, err)
	settings := tempFile(t, "statuswire.conf", freeListeners(before)+
		fmt.Sprintf(`external_nats { urls: [%q], stream: QUEUE, stream_prefix: queue }`, external.Conn().ConnectedUrl()))

	n := newNode(t).start(t, before)
	n.cli(t, "conversation", "create", "c1", "--owner", "alice")
	n.stop(t)

	var published []string
	readWith := func(bin, text string) {
		t.Helper()
		publishText(t, external, "queue.c1.engine", text)
		published = append(published, text)
		n.start(t, bin, "--config", settings).awaitStored(t, published...)
		n.stop(t)
	}
	readWith(before, "first")
	readWith(after, "with the same consumer")
	readWith(before, "back again")
	testkit.Must(t, stream.DeleteConsumer(t.Context(), "statuswire"))
	readWith(after, "with a new consumer")
}

func TestReleasedDataBoundsExternalStream(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "0.7", func(t *testing.T, r *release) {
		external := queuetest.StartServer(t)
		stream, err := external.CreateStream(t.Context(), jetstream.StreamConfig{Name: "QUEUE", Subjects: []string{"queue.*.*"}})
		testkit.Must(t, err)
		n := newNode(t).start(t, r.Binary(t))
		n.cli(t, "conversation", "create", "c1", "--owner", "alice")
		n.cli(t, "conversation", "create", "c2", "--owner", "alice")
		n.stop(t)
		start := func(bin string) {
			n.start(t, bin, "--config", tempFile(t, "statuswire.conf", freeListeners(bin)+
				fmt.Sprintf(`external_nats { urls: [%q], stream: QUEUE, stream_prefix: queue }`, external.Conn().ConnectedUrl())))
		}
		publishAndWant := func(subject string, want ...string) {
			t.Helper()
			publishText(t, external, subject, want[len(want)-1])
			n.awaitStored(t, want...)
		}

		start(r.Binary(t))
		publishAndWant("queue.c2.engine", "saved")
		publishAndWant("queue.c1.engine", "saved", "for alice")
		n.cli(t, "conversation", "delete", "c1")
		n.cli(t, "conversation", "create", "c1", "--owner", "carol")
		file := filepath.Join(t.TempDir(), "backup")
		n.cli(t, "backup", file)
		n.stop(t)

		testkit.Must(t, stream.DeleteConsumer(t.Context(), "statuswire"))
		start(currentBinary(t))
		publishAndWant("queue.c1.engine", "saved", "for carol")
		n.cli(t, "restore", file, "--replace")
		publishAndWant("queue.c2.engine", "saved", "for carol", "after the restore")
	})
}

// Since 0.8, the position is a record of its own. It also covers rejected messages, which leave no status.
func TestExternalStreamContinuesAtReleasedBookmark(t *testing.T) {
	t.Parallel()
	forEachChangeSince(t, "0.8", checkBookmark)
}

func checkBookmark(t *testing.T, before, after string) {
	external := queuetest.StartServer(t)
	stream, err := external.CreateStream(t.Context(), jetstream.StreamConfig{Name: "QUEUE", Subjects: []string{"queue.*.*"}})
	testkit.Must(t, err)
	settings := tempFile(t, "statuswire.conf", freeListeners(before)+
		fmt.Sprintf(`external_nats { urls: [%q], stream: QUEUE, stream_prefix: queue }`, external.Conn().ConnectedUrl()))

	n := newNode(t).start(t, before, "--config", settings)
	n.cli(t, "conversation", "create", "c1", "--owner", "alice")
	publishText(t, external, "queue.c1.engine", "saved")
	rejected := publishText(t, external, "queue.later.engine", "rejected")
	testkit.Eventually(t, "the acknowledgement of the rejected message", func() bool {
		consumer, err := stream.Consumer(t.Context(), "statuswire")
		return err == nil && consumer.CachedInfo().AckFloor.Stream == rejected
	})
	n.cli(t, "conversation", "create", "later", "--owner", "alice")
	backup := filepath.Join(t.TempDir(), "backup")
	n.cli(t, "backup", backup)
	n.stop(t)

	testkit.Must(t, stream.DeleteConsumer(t.Context(), "statuswire"))
	publishText(t, external, "queue.later.engine", "since the backup")
	n.start(t, after, "--config", settings).awaitStored(t, "saved", "since the backup")
	n.stop(t)

	// The consumer is past that message, so only the backup's position brings it back.
	replacement := newNode(t)
	replacement.copyKeys(t, n)
	replacement.start(t, after).cli(t, "restore", backup)
	replacement.stop(t)
	replacement.start(t, after, "--config", settings).awaitStored(t, "saved", "since the backup")
}

// Since 0.8, the position lists the conversations that wait for the directory, whose messages it has passed.
func TestExternalStreamStoresMessagesThatWaitedInRelease(t *testing.T) {
	t.Parallel()
	forEachChangeSince(t, "0.8", func(t *testing.T, before, after string) {
		var isRepaired atomic.Bool
		directory := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			question, err := io.ReadAll(req.Body)
			if err != nil || bytes.Contains(question, []byte(`"broken"`)) && !isRepaired.Load() {
				w.WriteHeader(http.StatusInternalServerError)
				return
			}
			fmt.Fprint(w, `{"allowed":true}`)
		}))
		t.Cleanup(directory.Close)
		external := queuetest.StartServer(t)
		_, err := external.CreateStream(t.Context(), jetstream.StreamConfig{Name: "QUEUE", Subjects: []string{"queue.*.*"}})
		testkit.Must(t, err)
		settings := tempFile(t, "statuswire.conf", freeListeners(before)+fmt.Sprintf(`
			directory { kind: http, url: %q, secret_file: %q }
			external_nats { urls: [%q], stream: QUEUE, stream_prefix: queue }`,
			directory.URL, tempFile(t, "secret", "a secret of at least thirty-two bytes"), external.Conn().ConnectedUrl()))

		n := newNode(t).start(t, before, "--config", settings)
		publishText(t, external, "queue.c1.engine", "first")
		n.awaitStored(t, "first")
		publishText(t, external, "queue.broken.engine", "waited")
		publishText(t, external, "queue.c1.engine", "overtook")
		n.awaitStored(t, "first", "overtook")
		n.stop(t)

		isRepaired.Store(true)
		n.start(t, after, "--config", settings).awaitStored(t, "first", "overtook", "waited")
	})
}

// awaitStored waits until the last of the texts is stored, and requires that the statuses have exactly them.
func (n *node) awaitStored(t *testing.T, want ...string) {
	t.Helper()
	operator := n.operator(t)
	last := want[len(want)-1]
	var stored []string
	testkit.Eventually(t, "the status "+last, func() bool {
		stored = nil
		for _, m := range storedMessages(t, operator, "STATUS") {
			stored = append(stored, textOf(m.Data))
		}
		return slices.Contains(stored, last)
	})
	if !slices.Equal(stored, want) {
		t.Fatalf("stored %q, want %q", stored, want)
	}
}
