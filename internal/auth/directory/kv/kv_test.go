package kv_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func put(t testing.TB, nc *nats.Conn, key, value string) {
	t.Helper()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.Publish(t.Context(), "$KV.directory."+key, []byte(value)); err != nil {
		t.Fatal(err)
	}
}

func create(t testing.TB, d *kv.Directory, id status.ConversationID) {
	t.Helper()
	if err := d.Create(t.Context(), directory.Conversation{ID: id, Owner: "alice"}); err != nil {
		t.Fatal(err)
	}
}

func hasConversation(d *kv.Directory, id status.ConversationID) bool {
	_, err := d.Conversation(context.Background(), id)
	return err == nil
}

func TestCorruptEntriesAreIgnoredAndLoggedByKey(t *testing.T) {
	t.Parallel()
	values := map[string]string{
		"not-json":   `secret-text`,
		"no-object":  `["secret-text"]`,
		"wrong-id":   `{"id":"other","owner":"secret-text"}`,
		"no-owner":   `{"id":"no-owner","members":["secret-text"]}`,
		"bad-member": `{"id":"bad-member","owner":"alice","members":["secret-text","secret-text"]}`,
		"empty":      ``,
		"a.b":        `{"id":"a.b","owner":"secret-text"}`,
		"a=b":        `{"id":"a=b","owner":"secret-text"}`,
	}
	e := startEngine(t)
	nc := connect(t, e, natsconf.ComponentDirectory)
	check := func(t *testing.T, log *logtest.Log, d *kv.Directory) {
		for key := range values {
			if hasConversation(d, status.ConversationID(key)) || hasConversation(d, "other") {
				t.Errorf("%s: the corrupt conversation was found", key)
			}
			if !strings.Contains(log.String(), key) {
				t.Errorf("%s: it is not in the log", key)
			}
		}
		if strings.Contains(log.String(), "secret-text") {
			t.Errorf("the log shows a value: %s", log)
		}
		list, err := d.List(t.Context(), "")
		if err != nil || len(list) != 1 || list[0].ID != "good" {
			t.Errorf("the list is %+v, %v", list, err)
		}
	}
	var log logtest.Log
	logger := slog.New(slog.NewTextHandler(&log, nil))
	watched := startDirectory(t, e, kv.Options{Logger: logger})
	for key, value := range values {
		put(t, nc, key, value)
	}
	create(t, watched, "good")
	t.Run("written while running", func(t *testing.T) { check(t, &log, watched) })
	t.Run("present at startup", func(t *testing.T) {
		var log logtest.Log
		check(t, &log, startDirectory(t, e, kv.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}))
	})
}

func TestNodeThatIsCutOffDoesNotCallConversationUnknown(t *testing.T) {
	t.Parallel()
	var isCutOff atomic.Bool
	d := startDirectory(t, startEngine(t), kv.Options{IsCutOff: isCutOff.Load})
	create(t, d, "known")
	for cutOff, want := range map[bool]error{false: directory.ErrNotFound, true: directory.ErrUnavailable} {
		isCutOff.Store(cutOff)
		if _, err := d.Categories(t.Context(), "created-elsewhere"); !errors.Is(err, want) {
			t.Errorf("cut off: %v; got %v, want %v", cutOff, err, want)
		}
		if !hasConversation(d, "known") {
			t.Errorf("cut off: %v; a known conversation is not found", cutOff)
		}
	}
}

func TestDeleteClearsCorruptEntry(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	d := startDirectory(t, e, kv.Options{})
	create(t, d, "c1")
	put(t, connect(t, e, natsconf.ComponentDirectory), "c1", `{"id":"c1","owner":""}`)
	testkit.Eventually(t, "the corrupt value hides the conversation", func() bool { return !hasConversation(d, "c1") })
	if ids, _ := d.OfUser(t.Context(), "alice", 10); len(ids) != 0 {
		t.Errorf("alice still has %v", ids)
	}
	if err := d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "bob"}); !errors.Is(err, directory.ErrCorrupt) {
		t.Errorf("create: %v", err)
	}
	if _, err := d.AddMember(t.Context(), "c1", "bob"); !errors.Is(err, directory.ErrCorrupt) {
		t.Errorf("add: %v", err)
	}
	if o := d.Import(t.Context(), []directory.Conversation{{ID: "c1", Owner: "bob"}}); !errors.Is(o[0].Err, directory.ErrCorrupt) {
		t.Errorf("import: %+v", o)
	}
	if err := d.Delete(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}
	create(t, d, "c1")
}

func TestCreateAfterDeleteMarkerIsPurged(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	d := startDirectory(t, e, kv.Options{})
	create(t, d, "c1")
	if err := d.Delete(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}
	purge(t, e, "c1")
	create(t, d, "c1")
	if !hasConversation(d, "c1") {
		t.Error("conversation not found")
	}
}

// purge removes a key without leaving a delete marker, as `nats kv compact` does.
func purge(t testing.TB, e *engine.Engine, key string) {
	t.Helper()
	request, err := json.Marshal(map[string]string{"filter": "$KV.directory." + key})
	if err != nil {
		t.Fatal(err)
	}
	jetStreamAPI(t, e, "STREAM.PURGE.KV_directory", request)
}

// jetStreamAPI sends a JetStream API request as the superuser, for operations that no component
// is allowed.
func jetStreamAPI(t testing.TB, e *engine.Engine, verb string, request []byte) {
	t.Helper()
	nc := superuser(t, e)
	m, err := nc.Request("$JS.API."+verb, request, testkit.WaitLimit)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(m.Data), `"error"`) {
		t.Fatalf("%s: %s", verb, m.Data)
	}
}

func consumers(t testing.TB, e *engine.Engine) []string {
	t.Helper()
	m, err := superuser(t, e).Request("$JS.API.CONSUMER.NAMES.KV_directory", nil, testkit.WaitLimit)
	if err != nil {
		t.Fatal(err)
	}
	var answer struct{ Consumers []string }
	if err := json.Unmarshal(m.Data, &answer); err != nil {
		t.Fatal(err)
	}
	return answer.Consumers
}

func TestWatchRecoversAfterConsumerDeletion(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	var log logtest.Log
	d := kv.New(connect(t, e, natsconf.ComponentDirectory), kv.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Heartbeat: 500 * time.Millisecond})
	var mu sync.Mutex
	changes := map[status.ConversationID]int{}
	d.OnChange(func(c directory.Change) {
		mu.Lock()
		defer mu.Unlock()
		changes[c.Conversation]++
	})
	if err := d.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer d.Stop(context.Background())
	other := startDirectory(t, e, kv.Options{})
	create(t, other, "kept")
	create(t, other, "gone")
	testkit.Eventually(t, "both are seen", func() bool { return hasConversation(d, "gone") })
	for _, name := range consumers(t, e) {
		jetStreamAPI(t, e, "CONSUMER.DELETE.KV_directory."+name, nil)
	}
	// other detects the loss through its own write, and d through the server's notice or missed
	// heartbeats.
	create(t, other, "new")
	if err := other.Delete(t.Context(), "gone"); err != nil {
		t.Fatal(err)
	}
	if !hasConversation(other, "new") || hasConversation(other, "gone") {
		t.Error("the writer does not see its own writes")
	}
	testkit.Eventually(t, "the new one is seen", func() bool { return hasConversation(d, "new") })
	testkit.Eventually(t, "the deleted one is gone", func() bool { return !hasConversation(d, "gone") })
	testkit.Eventually(t, "all changes are reported", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return changes["new"] >= 1 && changes["gone"] >= 2 && changes["kept"] == 1
	})
	if err := d.Ready(); err != nil {
		t.Error(err)
	}
}

func TestRecreatedBucketIsReloaded(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	d := startDirectory(t, e, kv.Options{Heartbeat: 500 * time.Millisecond})
	for i := range 20 {
		create(t, d, status.ConversationID(fmt.Sprintf("old%d", i)))
	}
	js, err := jetstream.New(superuser(t, e), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	if err := js.DeleteKeyValue(t.Context(), "directory"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "Ready reports an error", func() bool { return d.Ready() != nil })
	if !hasConversation(d, "old0") {
		t.Error("the cached data is no longer served")
	}
	bucket, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "directory"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := bucket.PutString(t.Context(), "old1", `{"id":"old1","owner":"carol","created":"2024-01-19T12:00:00Z"}`); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the new content is seen", func() bool {
		c, err := d.Conversation(t.Context(), "old1")
		return err == nil && c.Owner == "carol" && !hasConversation(d, "old0")
	})
	create(t, d, "fresh")
	if err := d.Ready(); err != nil {
		t.Error(err)
	}
}

func TestWritesFailFastWhileStorageIsUnavailable(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	d := startDirectory(t, e, kv.Options{CheckWritable: func() error { return errors.New("stream KV_directory cannot store: no space left on device") }})
	err := d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"})
	var statusErr *status.Error
	if !errors.Is(err, directory.ErrUnavailable) || !errors.As(err, &statusErr) || statusErr.ErrCode != status.ErrUnavailable.ErrCode || !strings.Contains(statusErr.Description, "no space left on device") {
		t.Errorf("got %v", err)
	}
	if o := d.Import(t.Context(), []directory.Conversation{{ID: "c2", Owner: "alice"}}); !errors.Is(o[0].Err, directory.ErrUnavailable) {
		t.Errorf("an import: %+v", o)
	}
}

func TestReconnectTriggersFullReload(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	nc := connect(t, e, natsconf.ComponentDirectory)
	d := kv.New(nc, kv.Options{})
	if err := d.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer d.Stop(context.Background())
	other := startDirectory(t, e, kv.Options{})
	for i := range 20 {
		create(t, other, status.ConversationID(fmt.Sprintf("c%d", i)))
		if i%5 == 2 {
			if err := nc.ForceReconnect(); err != nil {
				t.Fatal(err)
			}
		}
	}
	testkit.Eventually(t, "all are seen", func() bool {
		list, _ := d.List(t.Context(), "")
		return len(list) == 20
	})
	create(t, d, "own")
}

func TestStartTimesOutWithoutBucket(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	jetStreamAPI(t, e, "STREAM.DELETE.KV_directory", nil)
	d := kv.New(connect(t, e, natsconf.ComponentDirectory), kv.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	err := d.Start(ctx)
	if err == nil || !strings.Contains(err.Error(), `bucket "directory"`) {
		t.Errorf("got %v", err)
	}
	if err := d.Ready(); err == nil {
		t.Error("Ready returned nil")
	}
	if err := d.Start(t.Context()); err == nil {
		t.Error("the second Start succeeded")
	}
}

func TestStopDeletesConsumer(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	d := startDirectory(t, e, kv.Options{})
	if got := consumers(t, e); len(got) != 1 {
		t.Fatalf("consumers while it runs: %v", got)
	}
	if err := d.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := consumers(t, e); len(got) != 0 {
		t.Errorf("consumers after Stop: %v", got)
	}
}
