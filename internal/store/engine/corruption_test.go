//go:build integration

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

// countConversations starts a server and returns the number of entries in its directory bucket.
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

// The usual cause is a file owned by root after a start with sudo. Tests may run as root, so
// this one uses a symlink loop, which even root cannot open.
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
		t.Errorf("got %v", err)
	}
	if err := os.Rename(savedPath, block); err != nil {
		t.Fatal(err)
	}
	if n := countConversations(t, opts); n != 1 {
		t.Errorf("got %d conversations, want 1", n)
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
			t.Errorf("with %q: got %v", wrong, err)
		}
	}
	for _, right := range []string{key, "key: \"the second key\"\nprev_encryption_key: \"the first key of the streams\""} {
		if n := countConversations(t, with(right)); n != 1 {
			t.Errorf("with %q: got %d conversations, want 1", right, n)
		}
	}
}

// The server re-creates the stream and adopts its existing files.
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
			t.Errorf("with %q: got %d conversations, want 1", key, n)
		}
	}
}
