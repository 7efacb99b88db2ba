package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func publish(t *testing.T, nc *nats.Conn, subject, text string) *jetstream.PubAck {
	t.Helper()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	ack, err := js.Publish(t.Context(), subject, []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return ack
}

func subscribe(t *testing.T, nc *nats.Conn, subject string) *nats.Subscription {
	t.Helper()
	sub, err := nc.SubscribeSync(subject)
	if err != nil {
		t.Fatal(err)
	}
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	return sub
}

func next(t *testing.T, sub *nats.Subscription) *nats.Msg {
	t.Helper()
	m, err := sub.NextMsg(testkit.WaitLimit)
	if err != nil {
		t.Fatalf("on %s: %v", sub.Subject, err)
	}
	return m
}

// This follows a status from end to end, with a broadcaster that only forwards.
func TestStatusIsMappedStoredAcknowledgedAndRepublished(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	live := subscribe(t, enginetest.Connect(t, e, natsconf.ComponentFanout), "status.*.*")
	broadcaster := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	submitted := make(chan string, 1)
	_, err := broadcaster.Subscribe("submit.statuswire.*.*", func(m *nats.Msg) {
		submitted <- m.Subject
		out := nats.NewMsg("ingest.c1.engine")
		out.Data, out.Reply = m.Data, m.Reply
		broadcaster.PublishMsg(out)
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := broadcaster.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}

	ack := publish(t, enginetest.Dial(t, e, e.KeyOf("SERVICE_KEY")), "status.c1.engine", `{"text":"hi"}`)
	if got := <-submitted; got != "submit.statuswire.c1.engine" {
		t.Errorf("submitted on %s", got)
	}
	if ack.Stream != engine.StreamStatus || ack.Sequence != 1 {
		t.Errorf("ack %+v, want one of STATUS itself", ack)
	}
	m := next(t, live)
	if m.Subject != "status.c1.engine" || string(m.Data) != `{"text":"hi"}` {
		t.Errorf("live %s %s", m.Subject, m.Data)
	}
	if m.Header.Get("Nats-Sequence") != "1" || m.Header.Get("Nats-Last-Sequence") != "0" {
		t.Errorf("live headers %v", m.Header)
	}
	stored, err := statusStream(t, e).GetLastMsgForSubject(t.Context(), "status.c1.engine")
	if err != nil {
		t.Fatal(err)
	}
	if stored.Sequence != 1 || string(stored.Data) != `{"text":"hi"}` {
		t.Errorf("stored %d %s", stored.Sequence, stored.Data)
	}
}

func TestStreamConfigurations(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Retention = streams.Retention{MaxAge: time.Hour, MaxBytes: 1 << 22, MaxPerSubject: 7}
	e := enginetest.Start(t, opts)
	info, err := statusStream(t, e).Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c := info.Config
	if c.MaxAge != time.Hour || c.MaxBytes != 1<<22 || c.MaxMsgsPerSubject != 7 || !c.AllowDirect ||
		c.Storage != jetstream.FileStorage || c.Discard != jetstream.DiscardOld || c.Duplicates != 2*time.Minute {
		t.Errorf("STATUS: %+v", c)
	}

	js, err := jetstream.New(dialOperator(t, e), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	for name, days := range map[string]time.Duration{engine.StreamAudit: 90, engine.StreamAuditAdmin: 365} {
		audit, err := js.Stream(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		if c := audit.CachedInfo().Config; !c.DenyDelete || !c.DenyPurge || c.MaxAge != days*24*time.Hour || c.MaxBytes != 1<<30 || c.Discard != jetstream.DiscardOld {
			t.Errorf("%s: %+v", name, c)
		}
	}
	// Admin records are resent indefinitely, so they need a long window. Other events are
	// aggregated instead.
	for name, window := range map[string]time.Duration{engine.StreamAudit: 2 * time.Minute, engine.StreamAuditAdmin: time.Hour} {
		audit, err := js.Stream(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		if c := audit.CachedInfo().Config; c.Duplicates != window {
			t.Errorf("%s has a duplicate window of %v", name, c.Duplicates)
		}
	}
	checkpoints, err := js.Stream(t.Context(), engine.StreamCheckpoints)
	if err != nil {
		t.Fatal(err)
	}
	// A checkpoint is needed for a day after its connection ends, and may be half a day old by then.
	if c := checkpoints.CachedInfo().Config; c.MaxAge <= 36*time.Hour || c.MaxBytes <= 0 || c.Compression != jetstream.S2Compression || !c.AllowDirect {
		t.Errorf("MARKS: %+v", c)
	}
	manager, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentStateStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	for _, name := range []string{engine.BucketDirectory, engine.BucketKeys, engine.BucketRevoked} {
		bucket, err := manager.Stream(t.Context(), engine.BucketStream(name))
		if err != nil {
			t.Fatal(err)
		}
		if c := bucket.CachedInfo().Config; c.MaxBytes > 0 || c.MaxMsgs > 0 {
			t.Errorf("the bucket %s can fill up, and would then reject removals: %+v", name, c)
		}
	}
}

func TestAuditEventsAreStored(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	for subject, want := range map[string]string{"audit.denied": engine.StreamAudit, "audit.admin.kicked": engine.StreamAuditAdmin} {
		if ack := publish(t, enginetest.Connect(t, e, natsconf.ComponentAudit), subject, "{}"); ack.Stream != want {
			t.Errorf("%s: ack %+v", subject, ack)
		}
	}
}

func TestDirectoryComponentCanReadWriteAndWatch(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentDirectory), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	kv, err := js.KeyValue(t.Context(), engine.BucketDirectory)
	if err != nil {
		t.Fatal(err)
	}
	watch, err := kv.WatchAll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Stop()
	if first := <-watch.Updates(); first != nil {
		t.Fatalf("an empty bucket has %v", first)
	}
	wantUpdate := func(want string) {
		t.Helper()
		select {
		case got := <-watch.Updates():
			if string(got.Value()) != want {
				t.Errorf("watched %q, want %q", got.Value(), want)
			}
		case <-time.After(testkit.WaitLimit):
			t.Fatalf("the watcher did not receive %q", want)
		}
	}
	revision, err := kv.Create(t.Context(), "c1", []byte("a"))
	if err != nil {
		t.Fatal(err)
	}
	wantUpdate("a")
	if _, err := kv.Update(t.Context(), "c1", []byte("b"), revision); err != nil {
		t.Fatal(err)
	}
	wantUpdate("b")
	if err := kv.Delete(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}
	wantUpdate("")
}

func TestAdminComponentCanPurgeOneConversation(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	broadcaster := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	publish(t, broadcaster, "ingest.c1.engine", "{}")
	publish(t, broadcaster, "ingest.c2.engine", "{}")
	answer, err := enginetest.Connect(t, e, natsconf.ComponentAdmin).Request("$JS.API.STREAM.PURGE.STATUS", []byte(`{"filter":"status.c1.*"}`), testkit.WaitLimit)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(answer.Data), `"purged":1`) {
		t.Errorf("answered %s", answer.Data)
	}
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.Stream(t.Context(), engine.StreamStatus)
	if err != nil {
		t.Fatal(err)
	}
	info, err := stream.Info(t.Context(), jetstream.WithSubjectFilter(">"))
	if err != nil {
		t.Fatal(err)
	}
	if info.State.Msgs != 1 || info.State.Subjects["status.c2.engine"] != 1 {
		t.Errorf("left: %+v", info.State)
	}
}
