package adminservice_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/adminservice"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a server with a directory and the admin service.
type fixture struct {
	engine  *engine.Engine
	keys    *keys.Set
	dir     *kv.Directory
	service *adminservice.Service
	client  *adminclient.Client // with the operator's key, over TCP
	nc      *nats.Conn          // connection used by client
}

// start starts a fixture. The prepare functions can set options that depend on the running
// server.
func start(t testing.TB, opts adminservice.Options, prepare ...func(*fixture, *adminservice.Options)) *fixture {
	t.Helper()
	dataDir := t.TempDir()
	set, err := keys.Load(dataDir)
	testkit.Must(t, err)
	e, err := engine.New(engine.Options{Listen: "127.0.0.1:0", StoreDir: dataDir, Keys: set})
	testkit.Must(t, err)
	testkit.Must(t, e.Start(t.Context()))
	t.Cleanup(func() { stop(t, e.Stop) })
	h := &fixture{engine: e, keys: set}
	h.dir = kv.New(h.connectAs(t, natsconf.ComponentDirectory), kv.Options{WriteTimeout: opts.Timeout})
	testkit.Must(t, h.dir.Start(t.Context()))
	t.Cleanup(func() { stop(t, h.dir.Stop) })
	for _, p := range prepare {
		p(h, &opts)
	}
	h.service, err = adminservice.New(h.connectAs(t, natsconf.ComponentAdmin), h.dir, opts)
	testkit.Must(t, err)
	testkit.Must(t, h.service.Start(t.Context()))
	t.Cleanup(func() { stop(t, h.service.Stop) })
	h.nc = h.dial(t, set.Operator, nats.CustomInboxPrefix(status.InboxOperator))
	h.client = adminclient.New(h.nc, admin.OperatorName)
	return h
}

func stop(t testing.TB, f func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := f(ctx); err != nil {
		t.Error(err)
	}
}

func (h *fixture) connectAs(t testing.TB, part natsconf.Component) *nats.Conn {
	t.Helper()
	nc, err := h.engine.Connect(part)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return nc
}

func (h *fixture) dial(t testing.TB, key nkeys.KeyPair, opts ...nats.Option) *nats.Conn {
	t.Helper()
	public, err := key.PublicKey()
	testkit.Must(t, err)
	nc, err := nats.Connect(h.engine.ClientURL(), append(opts, nats.Nkey(public, key.Sign), nats.Timeout(testkit.WaitLimit))...)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return nc
}

// store puts n statuses of the conversation into the stream, as the intake does.
func (h *fixture) store(t testing.TB, id status.ConversationID, n int) {
	t.Helper()
	js, err := jetstream.New(h.connectAs(t, natsconf.ComponentBroadcaster), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	for i := range n {
		_, err := js.Publish(t.Context(), status.IngestSubject(id, "engine"), fmt.Appendf(nil, `{"text":"%d"}`, i))
		testkit.Must(t, err)
	}
}

// stored returns the number of the conversation's statuses in the stream.
func (h *fixture) stored(t testing.TB, id status.ConversationID) (n uint64) {
	t.Helper()
	js, err := jetstream.New(h.nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	stream, err := js.Stream(t.Context(), "STATUS")
	testkit.Must(t, err)
	info, err := stream.Info(t.Context(), jetstream.WithSubjectFilter(status.ConversationSubjects(id)))
	testkit.Must(t, err)
	for _, count := range info.State.Subjects {
		n += count
	}
	return n
}
