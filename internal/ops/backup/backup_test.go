package backup_test

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// messages returns all messages of a stream.
func (i installation) messages(t *testing.T, stream string) []snapshot.Message {
	t.Helper()
	part := natsconf.ComponentStateBackup
	if stream == engine.StreamStatus {
		part = natsconf.ComponentBackup
	}
	var taken bytes.Buffer
	if _, err := snapshot.Take(t.Context(), enginetest.Connect(t, i.Engine, part), stream, &taken); err != nil {
		t.Fatal(err)
	}
	return read(t, &taken)
}

func read(t *testing.T, r io.Reader) (all []snapshot.Message) {
	t.Helper()
	in, err := snapshot.NewReader(r)
	if err != nil {
		t.Fatal(err)
	}
	for {
		m, err := in.Next()
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, m)
	}
}

// texts returns the payloads of the messages, in order.
func texts(all []snapshot.Message) (list []string) {
	for _, m := range all {
		list = append(list, string(m.Data))
	}
	return list
}

func (i installation) addAuditRecord(t *testing.T, subject, text string) {
	t.Helper()
	i.store(t, natsconf.ComponentAudit, &nats.Msg{Subject: subject, Data: []byte(text)})
}

// putEntry writes a bucket entry, or deletes it if text is empty.
func (i installation) putEntry(t *testing.T, part natsconf.Component, key, text string) {
	t.Helper()
	m := &nats.Msg{Subject: "$KV." + key, Header: nats.Header{}, Data: []byte(text)}
	if text == "" {
		m.Header.Set("KV-Operation", "DEL")
	}
	i.store(t, part, m)
}

// entries returns the values of a bucket by key.
func (i installation) entries(t *testing.T, bucket string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, m := range i.messages(t, engine.BucketStream(bucket)) {
		if len(m.Header) > 0 && strings.Contains(string(m.Header), "KV-Operation") {
			continue
		}
		all[strings.TrimPrefix(m.Subject, "$KV."+bucket+".")] = string(m.Data)
	}
	return all
}

func TestRestoreIntoNewInstallation(t *testing.T) {
	t.Parallel()
	set := makeKeys(t)
	old := install(t, set)
	old.publish(t, 5000)
	old.putEntry(t, natsconf.ComponentDirectory, "directory.c1", "alice's")
	old.putEntry(t, natsconf.ComponentDirectory, "directory.gone", "")
	old.putEntry(t, natsconf.ComponentKeys, "keys.ci", "service")
	old.putEntry(t, natsconf.ComponentKeys, "keys.wall", "viewer")
	old.putEntry(t, natsconf.ComponentRevocations, "revocations.u", "blocked")
	old.addAuditRecord(t, "audit.denied", "first")
	old.addAuditRecord(t, "audit.admin.kicked", "act")
	statuses, epoch := old.messages(t, engine.StreamStatus), old.state(t).Epoch
	file := old.takeBackup(t)

	current := install(t, set)
	current.addAuditRecord(t, "audit.denied", "second")
	if err := current.restore(t, file, false); err != nil {
		t.Fatal(err)
	}
	if got := current.messages(t, engine.StreamStatus); !reflect.DeepEqual(got, statuses) {
		t.Errorf("the %d restored statuses differ from the %d saved", len(got), len(statuses))
	}
	state := current.state(t)
	if !state.Starts.Accepts(epoch, state.Last) || state.Starts.Accepts(epoch, state.Last+1) || state.First != 1 || state.Last <= 5000 {
		t.Errorf("want epoch %s to be valid up to a last sequence above 5000, got %+v", epoch, state)
	}
	current.publish(t, 1)
	if all := current.messages(t, engine.StreamStatus); all[len(all)-1].Sequence != state.Last+1 {
		t.Errorf("got next sequence %d after last sequence %d", all[len(all)-1].Sequence, state.Last)
	}
	for bucket, want := range map[string]map[string]string{
		engine.BucketDirectory: {"c1": "alice's"}, engine.BucketKeys: {"ci": "service", "wall": "viewer"}, engine.BucketRevoked: {"u": "blocked"},
	} {
		if got := current.entries(t, bucket); !reflect.DeepEqual(got, want) {
			t.Errorf("the bucket %s has %v, want %v", bucket, got, want)
		}
	}
	if got := texts(current.messages(t, engine.StreamAudit)); !reflect.DeepEqual(got, []string{"first", "second"}) {
		t.Errorf("got audit records %q", got)
	}
	if err := current.Health(); err != nil {
		t.Error(err)
	}
	if e := old.audit.all(); len(e) != 1 || e[0].Kind != audit.KindBackupTaken || e[0].Actor != "operator" {
		t.Errorf("got audit events %+v for the backup", e)
	}
	if e := current.audit.all(); len(e) != 1 || e[0].Kind != audit.KindRestored || e[0].Actor != "operator" {
		t.Errorf("got audit events %+v for the restore", e)
	}
}

func TestRestoreOverwritesDataOnlyWithReplace(t *testing.T) {
	t.Parallel()
	i := install(t, makeKeys(t))
	i.publish(t, 100)
	i.putEntry(t, natsconf.ComponentDirectory, "directory.c1", "alice's")
	i.putEntry(t, natsconf.ComponentDirectory, "directory.c2", "bob's")
	file := i.takeBackup(t)
	i.publish(t, 50)
	i.putEntry(t, natsconf.ComponentDirectory, "directory.c1", "mallory's")
	i.putEntry(t, natsconf.ComponentDirectory, "directory.c2", "")
	i.putEntry(t, natsconf.ComponentDirectory, "directory.c3", "carol's")
	before := i.state(t)

	err := i.restore(t, file, false)
	if err == nil || !strings.Contains(err.Error(), "would replace 150 statuses and 2 conversations on this server") {
		t.Fatalf("restore without replace: %v", err)
	}
	if current := i.state(t); !reflect.DeepEqual(current, before) {
		t.Errorf("the rejected restore changed the stream from %+v to %+v", before, current)
	}
	if err := i.restore(t, file, true); err != nil {
		t.Fatal(err)
	}
	if n := len(i.messages(t, engine.StreamStatus)); n != 100 {
		t.Errorf("got %d statuses, want the 100 in the backup", n)
	}
	if current := i.state(t); current.Epoch != before.Epoch || current.Last < before.Last {
		t.Errorf("stream state was %+v, and is %+v after the restore", before, current)
	}
	if got := i.entries(t, engine.BucketDirectory); !reflect.DeepEqual(got, map[string]string{"c1": "alice's", "c2": "bob's"}) {
		t.Errorf("got directory entries %v", got)
	}
}

func TestRestoredEpochSurvivesRestart(t *testing.T) {
	t.Parallel()
	set := makeKeys(t)
	old := install(t, set)
	old.publish(t, 10)
	opts := enginetest.Options(t)
	opts.Keys = set
	e := enginetest.Start(t, opts)
	current := serve(t, e, set)
	if err := current.restore(t, old.takeBackup(t), false); err != nil {
		t.Fatal(err)
	}
	before := current.state(t)
	enginetest.Stop(t, e)
	if again := serve(t, enginetest.Start(t, opts), set).state(t); !reflect.DeepEqual(again, before) || again.Starts.Stream() != old.state(t).Epoch {
		t.Errorf("%+v before, %+v after", before, again)
	}
}

// An operator must not be able to use a restore to undo revocations or erase audit records.
func TestRestoreKeepsRevocationsAndAuditRecords(t *testing.T) {
	t.Parallel()
	i := install(t, makeKeys(t))
	i.putEntry(t, natsconf.ComponentKeys, "keys.mallory", "operator")
	i.putEntry(t, natsconf.ComponentRevocations, "revocations.old", "blocked")
	i.addAuditRecord(t, "audit.admin.key_created", "mallory's key")
	file := i.takeBackup(t)
	i.addAuditRecord(t, "audit.admin.conversation_deleted", "by mallory")
	i.addAuditRecord(t, "audit.denied", "mallory")
	i.putEntry(t, natsconf.ComponentKeys, "keys.mallory", "")
	i.putEntry(t, natsconf.ComponentRevocations, "revocations.mallory", "blocked")
	i.putEntry(t, natsconf.ComponentRevocations, "revocations.old", "")

	for range 2 {
		if err := i.restore(t, file, true); err != nil {
			t.Fatal(err)
		}
		if got := texts(i.messages(t, engine.StreamAuditAdmin)); !reflect.DeepEqual(got, []string{"mallory's key", "by mallory"}) {
			t.Errorf("got admin audit records %q", got)
		}
		if got := texts(i.messages(t, engine.StreamAudit)); !reflect.DeepEqual(got, []string{"mallory"}) {
			t.Errorf("got audit records %q", got)
		}
		if got := i.entries(t, engine.BucketKeys); len(got) > 0 {
			t.Errorf("got keys %v", got)
		}
		if got := i.entries(t, engine.BucketRevoked); !reflect.DeepEqual(got, map[string]string{"mallory": "blocked"}) {
			t.Errorf("got revocations %v", got)
		}
	}
}

// Publishers get no acknowledgement while a stream is being replaced, so no acknowledged
// message is lost.
func TestRestoreLosesNoAcknowledgedAuditRecord(t *testing.T) {
	t.Parallel()
	i := install(t, makeKeys(t))
	i.addAuditRecord(t, "audit.denied", "before")
	file := i.takeBackup(t)
	js, err := jetstream.New(enginetest.Connect(t, i.Engine, natsconf.ComponentAudit))
	if err != nil {
		t.Fatal(err)
	}
	stop, acknowledged := make(chan struct{}), make(chan int)
	go func() { // exits when stop is closed
		n := 0
		for {
			select {
			case <-stop:
				acknowledged <- n
				return
			default:
				if _, err := js.Publish(t.Context(), "audit.denied", []byte("during"), jetstream.WithRetryAttempts(0)); err == nil {
					n++
				}
			}
		}
	}()
	for range 3 {
		if err := i.restore(t, file, true); err != nil {
			t.Error(err)
		}
	}
	close(stop)
	if n, got := <-acknowledged, len(i.messages(t, engine.StreamAudit)); got != n+1 {
		t.Errorf("%d records were acknowledged, but %d are stored", n+1, got)
	}
}
