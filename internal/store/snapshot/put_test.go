package snapshot_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// scriptedAPI is a server without JetStream, on which a test gives the replies. A real cluster
// gives these replies only if one of its goroutines is delayed.
type scriptedAPI struct {
	t  *testing.T
	nc *nats.Conn
}

func startScriptedAPI(t *testing.T) scriptedAPI {
	t.Helper()
	return scriptedAPI{t, enginetest.ConnectWithoutStream(t)}
}

func (a scriptedAPI) reply(subject string, body func() string) {
	a.t.Helper()
	_, err := a.nc.Subscribe(subject, func(m *nats.Msg) { _ = m.Respond([]byte(body())) })
	testkit.Must(a.t, err)
}

func (a scriptedAPI) put(replicas int) error {
	config := jetstream.StreamConfig{Name: "S", Replicas: replicas}
	return snapshot.Put(a.t.Context(), a.nc, config, snapshot.State{}, strings.NewReader("snapshot"))
}

func TestLateFailureOfEarlierRestoreIsTemporary(t *testing.T) {
	t.Parallel()
	api := startScriptedAPI(t)
	api.reply("$JS.API.STREAM.RESTORE.S", func() string {
		return `{"error":{"code":500,"err_code":10048,"description":"backup was truncated"}}`
	})
	for replicas, isTemporary := range map[int]bool{1: false, 3: true} {
		err := api.put(replicas)
		if err == nil || !strings.Contains(err.Error(), "backup was truncated") {
			t.Errorf("%d replicas: the error does not name the cause: %v", replicas, err)
		}
		if errors.Is(err, snapshot.ErrNotStarted) != isTemporary {
			t.Errorf("%d replicas: got %v; want ErrNotStarted: %t", replicas, err, isTemporary)
		}
	}
}

func TestPutWaitsForRaftGroup(t *testing.T) {
	t.Parallel()
	api := startScriptedAPI(t)
	api.reply("$JS.API.STREAM.RESTORE.S", func() string { return `{"deliver_subject":"chunks"}` })
	api.reply("chunks", func() string { return "" })
	var requests atomic.Int64
	api.reply("$JS.API.STREAM.INFO.S", func() string {
		if requests.Add(1) < 3 {
			return `{"config":{"name":"S"},"cluster":{}}`
		}
		return `{"config":{"name":"S"},"cluster":{"raft_group":"G"}}`
	})
	testkit.Must(t, api.put(3))
	if got := requests.Load(); got != 3 {
		t.Errorf("Put returned after %d requests for the group, want 3", got)
	}
}
