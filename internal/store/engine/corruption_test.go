package engine_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// conversations is how many there are in the bucket of a server with the options.
func countConversations(t *testing.T, opts engine.Options) uint64 {
	t.Helper()
	e := enginetest.Start(t, opts)
	defer enginetest.Stop(t, e)
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentStateStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	s, err := js.Stream(t.Context(), "KV_directory")
	if err != nil {
		t.Fatal(err)
	}
	return s.CachedInfo().State.Msgs
}

// The usual cause is a start with sudo, after which a file belongs to root. Tests may run as
// root, who can open everything but a link to itself.
func TestUnreadableBlockFailsStartWithoutDataLoss(t *testing.T) {
	t.Parallel()
	opts := populatedStore(t)
	block := filepath.Join(opts.StoreDir, "jetstream", "STATE", "streams", "KV_directory", "msgs", "1.blk")
	savedPath := filepath.Join(t.TempDir(), "1.blk")
	if err := os.Rename(block, savedPath); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(block, block); err != nil {
		t.Fatal(err)
	}
	if err := wantStartError(t, opts); !strings.Contains(err.Error(), "nothing was touched") || !strings.Contains(err.Error(), block) {
		t.Errorf("it says %v", err)
	}
	if err := os.Rename(savedPath, block); err != nil {
		t.Fatal(err)
	}
	if n := countConversations(t, opts); n != 1 {
		t.Errorf("%d conversations are left of one", n)
	}
}

func TestWrongEncryptionKeyFailsStartWithoutDataLoss(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	with := func(settings string) engine.Options {
		o := opts
		o.Config = bytes.Replace(statuswire.DefaultNATSConfig(), []byte("sync_interval: 1s"), []byte("sync_interval: 1s\n"+settings), 1)
		return o
	}
	const key = `key: "the first key of the streams"`
	e := enginetest.Start(t, with(key))
	publish(t, enginetest.Connect(t, e, natsconf.ComponentDirectory), "$KV.directory.c1", `{"id":"c1"}`)
	enginetest.Stop(t, e)
	for _, wrong := range []string{"", `key: "another key"`} {
		if err := wantStartError(t, with(wrong)); !strings.Contains(err.Error(), "nothing was touched") {
			t.Errorf("with %q it says %v", wrong, err)
		}
	}
	for _, right := range []string{key, "key: \"the second key\"\nprev_encryption_key: \"the first key of the streams\""} {
		if n := countConversations(t, with(right)); n != 1 {
			t.Errorf("with %q %d conversations are left of one", right, n)
		}
	}
}

// The server makes the stream anew on its files then, and takes them over.
func TestStreamWithCorruptMetadataIsRecovered(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"", "\nkey: \"the key of the streams\""} {
		opts := enginetest.Options(t)
		opts.Config = bytes.Replace(statuswire.DefaultNATSConfig(), []byte("sync_interval: 1s"), []byte("sync_interval: 1s"+key), 1)
		e := enginetest.Start(t, opts)
		publish(t, enginetest.Connect(t, e, natsconf.ComponentDirectory), "$KV.directory.c1", `{"id":"c1"}`)
		enginetest.Stop(t, e)
		if err := os.Truncate(filepath.Join(opts.StoreDir, "jetstream", "STATE", "streams", "KV_directory", "meta.inf"), 0); err != nil {
			t.Fatal(err)
		}
		if n := countConversations(t, opts); n != 1 {
			t.Errorf("with %q %d conversations are left of one", key, n)
		}
	}
}
