//go:build integration && unix

package app_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/storagetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// restartFixture is an app on a fixed NATS address, and a service that reconnects at once.
type restartFixture struct {
	opts    app.Options
	app     *app.App
	service *nats.Conn
}

func newRestartFixture(t *testing.T) *restartFixture {
	f := &restartFixture{opts: app.Options{DataDir: t.TempDir(), HTTP: "127.0.0.1:0", Engine: engine.Options{Listen: addresstest.Free(t)}}}
	f.start(t)
	client := adminclient.New(connectOperator(t, f.app, f.opts.DataDir), admin.OperatorName)
	_, err := client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	key, err := nats.NkeyOptionFromSeed(keys.ServiceFile(f.opts.DataDir))
	testkit.Must(t, err)
	f.service, err = nats.Connect(f.app.Endpoints().NATS, key, nats.Timeout(testkit.WaitLimit),
		nats.MaxReconnects(-1), nats.ReconnectWait(time.Millisecond), nats.ReconnectJitter(0, 0),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	testkit.Must(t, err)
	t.Cleanup(f.service.Close)
	return f
}

func (f *restartFixture) start(t *testing.T) {
	a, err := app.New(f.opts)
	testkit.Must(t, err)
	t.Cleanup(func() { stop(t, a) })
	start(t, a)
	f.app = a
}

func (f *restartFixture) request(t *testing.T, category, body string) []byte {
	t.Helper()
	reply, err := f.service.Request("status.c1."+category, []byte(body), testkit.WaitLimit)
	testkit.Must(t, err)
	return reply.Data
}

// publishDuring publishes numbers without a reply subject, before, during and after the event. It
// returns those that a server has read, as a PONG on the same connection proves.
func (f *restartFixture) publishDuring(t *testing.T, event func()) (accepted []string) {
	var count atomic.Int64
	var done atomic.Bool
	var publishing sync.WaitGroup
	defer publishing.Wait()
	defer done.Store(true)
	publishing.Go(func() {
		for i := 0; !done.Load(); i++ {
			connection := f.service.Stats().Reconnects
			err := f.service.Publish("status.c1.tool", fmt.Appendf(nil, `{"text":"%d"}`, i))
			if err == nil && f.service.Flush() == nil && f.service.Stats().Reconnects == connection {
				accepted = append(accepted, strconv.Itoa(i))
				count.Add(1)
			}
			time.Sleep(2 * time.Millisecond)
		}
	})
	awaitMore := func() {
		before := count.Load()
		testkit.Eventually(t, "the service publishes", func() bool { return count.Load() > before+10 })
	}
	awaitMore()
	event()
	awaitMore()
	done.Store(true)
	publishing.Wait()
	return accepted
}

// wantStored checks that the category tool has the texts, once and in order.
func (f *restartFixture) wantStored(t *testing.T, want []string) {
	t.Helper()
	testkit.Eventually(t, "a later status is stored", func() bool {
		return status.ErrorOf(f.request(t, "tool", `{"text":"end"}`)) == nil
	})
	js, err := jetstream.New(connectOperator(t, f.app, f.opts.DataDir), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	stream, err := js.Stream(t.Context(), engine.StreamStatus)
	testkit.Must(t, err)
	var got []string
	var s status.Message
	for next := uint64(1); s.Text != "end"; {
		m, err := stream.GetMsg(t.Context(), next, jetstream.WithGetMsgSubject("status.c1.tool"))
		testkit.Must(t, err)
		testkit.Must(t, json.Unmarshal(m.Data, &s))
		if slices.Contains(want, s.Text) {
			got = append(got, s.Text)
		}
		next = m.Sequence + 1
	}
	if !slices.Equal(got, want) {
		t.Errorf("stored %d of %d statuses: %v, want %v", len(got), len(want), got, want)
	}
}

func TestPlainPublishesSurviveRestart(t *testing.T) {
	t.Parallel()
	f := newRestartFixture(t)
	f.wantStored(t, f.publishDuring(t, func() {
		stop(t, f.app)
		f.start(t)
	}))
}

func TestBufferedRequestIsAcknowledgedAfterRestart(t *testing.T) {
	t.Parallel()
	f := newRestartFixture(t)
	replies, err := f.service.SubscribeSync(nats.NewInbox())
	testkit.Must(t, err)
	stop(t, f.app)
	testkit.Eventually(t, "the service is reconnecting", f.service.IsReconnecting)
	testkit.Must(t, f.service.Publish("status.c1.tool", []byte(`{"text":"plain"}`)))
	testkit.Must(t, f.service.PublishRequest("status.c1.tool", replies.Subject, []byte(`{"text":"request"}`)))
	f.start(t)
	reply, err := replies.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	if refusal := status.ErrorOf(reply.Data); refusal != nil {
		t.Error(refusal)
	}
	f.wantStored(t, []string{"plain", "request"})
}

func TestPlainPublishesSurviveStorageRecovery(t *testing.T) {
	if !storagetest.InSubprocess(t) {
		return
	}
	f := newRestartFixture(t)
	f.request(t, "_run", `{"op":"start","run":"r1"}`)
	free := storagetest.FullDisk(t, 1)
	f.request(t, "tool", `{"text":"hits the full disk"}`)
	waitForReadyz(t, f.app, "stream STATUS is not writable")
	testkit.Must(t, f.service.Publish("status.c1.tool", []byte(`{"text":"of a run","run":"r1"}`)))
	accepted := f.publishDuring(t, func() {
		free()
		waitForReadyz(t, f.app, "ready\n")
	})
	f.wantStored(t, append([]string{"of a run"}, accepted...))
}

func TestStoppingNodeRepliesToLongPoll(t *testing.T) {
	t.Parallel()
	f := newRestartFixture(t)
	var run struct{ Rev int }
	testkit.Must(t, json.Unmarshal(f.request(t, "_run", `{"op":"start","run":"r1"}`), &run))
	replies, err := f.service.SubscribeSync(nats.NewInbox())
	testkit.Must(t, err)
	poll := fmt.Appendf(nil, `{"op":"get","run":"r1","wait":"25s","rev":%d}`, run.Rev)
	testkit.Must(t, f.service.PublishRequest("status.c1._run", replies.Subject, poll))
	f.request(t, "tool", `{"text":"behind the poll"}`)
	stop(t, f.app)
	reply, err := replies.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	if !strings.Contains(string(reply.Data), `"err_code":20030`) {
		t.Errorf("got %s", reply.Data)
	}
}
