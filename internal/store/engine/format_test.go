//go:build integration

package engine_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// withJetStream returns the default nats.conf with extra settings in the jetstream block.
func withJetStream(settings string) []byte {
	return []byte(strings.Replace(string(statuswire.DefaultNATSConfig()), "sync_interval: 1s", "sync_interval: 1s\n"+settings, 1))
}

// writeFormat1 creates streams in data format 1 (as of release 0.1), with one message each
// and a consumer on AUDIT.
func writeFormat1(t *testing.T, o *server.Options, statusBytes int64) (dir string) {
	t.Helper()
	account := server.NewAccount(natsconf.AccountStatus)
	o.DontListen, o.NoSigs, o.JetStream, o.StoreDir, o.JetStreamMaxStore = true, true, true, t.TempDir(), 1<<40
	o.Accounts, o.Users = []*server.Account{account}, []*server.User{{Username: "u", Password: "p", Account: account}}
	srv, err := server.NewServer(o)
	testkit.Must(t, err)
	srv.Start()
	defer srv.WaitForShutdown()
	defer srv.Shutdown()
	account, err = srv.LookupAccount(natsconf.AccountStatus)
	testkit.Must(t, err)
	testkit.Must(t, account.EnableJetStream(nil, nil))
	nc, err := nats.Connect("", nats.InProcessServer(srv), nats.UserInfo("u", "p"), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	defer nc.Close()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	const public = "status.{{wildcard(1)}}.{{wildcard(2)}}"
	for _, config := range []jetstream.StreamConfig{
		{
			Name: "STATUS", Subjects: []string{"ingest.*.*"}, MaxBytes: statusBytes, AllowDirect: true,
			SubjectTransform: &jetstream.SubjectTransformConfig{Source: "ingest.*.*", Destination: public},
			RePublish:        &jetstream.RePublish{Source: "status.*.*", Destination: public},
		},
		{Name: "AUDIT", Subjects: []string{"audit.>"}, DenyDelete: true, DenyPurge: true},
		{Name: "MARKS", Subjects: []string{"marks.*"}, Compression: jetstream.S2Compression},
	} {
		_, err := js.CreateStream(t.Context(), config)
		testkit.Must(t, err)
	}
	_, err = js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "directory"})
	testkit.Must(t, err)
	_, err = js.CreateConsumer(t.Context(), "AUDIT", jetstream.ConsumerConfig{Durable: "export"})
	testkit.Must(t, err)
	for _, subject := range []string{"ingest.c1.engine", "audit.admin", "marks.node", "$KV.directory.c1"} {
		publish(t, nc, subject, `"old"`)
	}
	return o.StoreDir
}

// wantMigrated starts a server, and checks that it has everything that writeFormat1 stored.
func wantMigrated(t *testing.T, opts engine.Options) {
	t.Helper()
	e := enginetest.Start(t, opts)
	defer enginetest.Stop(t, e)
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentStateStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	for name, want := range map[string]uint64{"AUDIT": 1, "MARKS": 1, "KV_directory": 1, "AUDIT_ADMIN": 0} {
		s, err := js.Stream(t.Context(), name)
		testkit.Must(t, err)
		if state := s.CachedInfo().State; state.Msgs != want || name == "AUDIT" && state.Consumers != 1 {
			t.Errorf("%s has %d messages and %d consumers", name, state.Msgs, state.Consumers)
		}
	}
	if n := statusState(t, e).Msgs; n != 1 {
		t.Errorf("STATUS has %d messages", n)
	}
	if ack := publish(t, enginetest.Connect(t, e, natsconf.ComponentAudit), "audit.admin.kicked", "{}"); ack.Stream != engine.StreamAuditAdmin {
		t.Errorf("a new record went to %s", ack.Stream)
	}
	if marker, err := datadir.ReadStore(opts.StoreDir); err != nil || marker != (datadir.Store{Format: datadir.Format}) {
		t.Errorf("marker %+v: %v", marker, err)
	}
}

func copyOf(t *testing.T, dir string) string {
	t.Helper()
	to := t.TempDir()
	testkit.Must(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

// contents returns the contents of all files under dir, by path.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	testkit.Must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var text []byte
		if err == nil && !entry.IsDir() {
			text, err = os.ReadFile(path)
		}
		all[path] = string(text)
		return err
	}))
	return all
}

// wantStartRejected checks that Start fails with an error that contains all substrings, and
// changes no file.
func wantStartRejected(t *testing.T, opts engine.Options, substrings ...string) {
	t.Helper()
	before := contents(t, opts.StoreDir)
	e, started := startAsync(t, opts)
	var err error
	testkit.Eventually(t, "Start returns", func() bool {
		select {
		case err = <-started:
			return true
		default:
			return false
		}
	})
	enginetest.Stop(t, e)
	for _, word := range substrings {
		if !strings.Contains(fmt.Sprint(err), word) {
			t.Errorf("got %v, want %q in it", err, word)
		}
	}
	if !maps.Equal(before, contents(t, opts.StoreDir)) {
		t.Error("the failed start changed files")
	}
}

// If the streams were created concurrently, AUDIT_ADMIN could conflict with the old subjects of
// AUDIT, and any new stream with the old storage reservation of STATUS.
func TestFormat1MigrationSucceedsOnFirstStart(t *testing.T) {
	t.Parallel()
	old := writeFormat1(t, &server.Options{}, 10<<30-1<<20)
	opts := enginetest.Options(t)
	for range 12 {
		opts.StoreDir = copyOf(t, old)
		wantMigrated(t, opts)
	}
}

func TestMigrationResumesAfterCrashAtEachStep(t *testing.T) {
	t.Parallel()
	const key = "the key of the streams"
	for settings, o := range map[string]*server.Options{
		"":                                       {},
		fmt.Sprintf("key: %q", key):              {JetStreamKey: key},
		fmt.Sprintf("key: %q, cipher: aes", key): {JetStreamKey: key, JetStreamCipher: server.AES},
	} {
		old := writeFormat1(t, o, 1<<30)
		opts := enginetest.Options(t)
		opts.Config = withJetStream(settings)
		streams := func(account string) string { return filepath.Join(opts.StoreDir, "jetstream", account, "streams") }
		order := []string{"AUDIT", "MARKS", "KV_directory"}
		for moved := range len(order) + 1 { // a failed start of release 0.2 also leaves all streams moved
			opts.StoreDir = copyOf(t, old)
			testkit.Must(t, os.MkdirAll(streams("STATE"), 0o700))
			for _, name := range order[:moved] {
				testkit.Must(t, os.Rename(filepath.Join(streams("STATUS"), name), filepath.Join(streams("STATE"), name)))
			}
			if moved < len(order) || o.JetStreamKey == "" {
				wantMigrated(t, opts)
				continue
			}
			// A directory in place of its temporary file stops the migration at the last key file.
			obstacle := filepath.Join(streams("STATE"), "AUDIT", ".meta.key.new")
			testkit.Must(t, os.Mkdir(obstacle, 0o700))
			if err := wantStartError(t, opts); !strings.Contains(err.Error(), "cannot migrate") {
				t.Error(err)
			}
			testkit.Must(t, os.Remove(obstacle))
			wantMigrated(t, opts)
		}
	}
}

func TestEncryptedFormat1MigratesDuringKeyRotation(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.StoreDir = writeFormat1(t, &server.Options{JetStreamKey: "the old key"}, 1<<30)
	opts.Config = withJetStream(`key: "a wrong key"`)
	if err := wantStartError(t, opts); !strings.Contains(err.Error(), "a key that nats.conf does not have") {
		t.Error(err)
	}
	opts.Config = withJetStream(`key: "the new key", prev_encryption_key: "the old key"`)
	wantMigrated(t, opts)
}

func TestNewerDataFormatIsRejectedWithoutChanges(t *testing.T) {
	t.Parallel()
	opts := populatedStore(t)
	testkit.Must(t, datadir.WriteStore(opts.StoreDir, datadir.Store{Format: datadir.Format + 1}))
	wantStartRejected(t, opts, datadir.ErrNewer.Error())
}

func TestStandaloneServerMayChangeItsNameAndDomain(t *testing.T) {
	t.Parallel()
	opts := populatedStore(t)
	for i, name := range []string{"a", "b"} {
		opts.Config = append(withJetStream("domain: "+name), "\nserver_name: "+name...)
		e := enginetest.Start(t, opts)
		if ack := publish(t, enginetest.Connect(t, e, natsconf.ComponentAudit), "audit.denied", "{}"); ack.Sequence != uint64(3+i) {
			t.Errorf("with name %s, got next sequence %d", name, ack.Sequence)
		}
		enginetest.Stop(t, e)
	}
}

func TestChangedStoreDirIsRejectedUntilStreamsAreMoved(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.DataDir = t.TempDir()
	opts.StoreDir = datadir.DefaultStore(opts.DataDir)
	e := enginetest.Start(t, opts)
	fill(t, e, 2, "c1.engine")
	enginetest.Stop(t, e)
	testkit.Must(t, errors.Join(os.Remove(filepath.Join(opts.DataDir, datadir.DirFile)), os.Remove(filepath.Join(opts.StoreDir, datadir.StoreFile))))
	for range 2 { // first without the markers, then with them
		last := opts.StoreDir
		opts.StoreDir = t.TempDir()
		wantStartRejected(t, opts, "are in "+last, "store_dir")
		testkit.Must(t, os.Rename(filepath.Join(last, "jetstream"), filepath.Join(opts.StoreDir, "jetstream")))
		e := enginetest.Start(t, opts)
		if n := statusState(t, e).Msgs; n != 2 {
			t.Errorf("%d statuses are left of 2", n)
		}
		enginetest.Stop(t, e)
	}
}
