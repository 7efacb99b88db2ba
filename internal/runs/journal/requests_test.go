package journal

import (
	"bytes"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// lateReplies is a connection that receives nothing between its first write to RUNS and the second.
type lateReplies struct {
	net.Conn
	server  nats.InProcessConnProvider
	writes  atomic.Int64
	retried chan struct{}
}

func (c *lateReplies) InProcessConn() (_ net.Conn, err error) {
	c.Conn, err = c.server.InProcessConn()
	return c, err
}

func (c *lateReplies) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("HPUB run.")) && c.writes.Add(1) == 2 {
		close(c.retried)
	}
	return c.Conn.Write(p)
}

func (c *lateReplies) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.writes.Load() == 1 {
		<-c.retried
	}
	return n, err
}

func TestRepeatedWriteRecognizesOnlyItself(t *testing.T) {
	t.Parallel()
	checkRepeatedWrite(t, enginetest.StartAll(t, []engine.Options{enginetest.Options(t)})[0])
}

//test:tier check
func TestRepeatedWriteRecognizesOnlyItselfInCluster(t *testing.T) {
	t.Parallel()
	checkRepeatedWrite(t, enginetest.StartAll(t, enginetest.Cluster(t, 0))[0])
}

func checkRepeatedWrite(t *testing.T, e *engine.Engine) {
	for _, writer := range []string{"first", "deposed"} {
		late := &lateReplies{retried: make(chan struct{})}
		nc, err := e.Connect(natsconf.ComponentRuns, func(o *nats.Options) error {
			late.server, o.InProcessServer = o.InProcessServer, late
			return nil
		})
		testkit.Must(t, err)
		defer nc.Close()
		store := New(nil, nil, nc, slog.Default())
		seq, _, err := store.WriteRecord(t.Context(), &state.Record{Run: status.Run{Conversation: "c", ID: "r", Title: writer}}, 0, nil)
		stored, readErr := store.Record(t.Context(), Key{"c", "r"})
		testkit.Must(t, readErr)
		if succeeded := err == nil && seq == stored.Seq; succeeded != (writer == "first") || stored.Record.Title != "first" || late.writes.Load() < 2 {
			t.Errorf("%s: got %d, %v after %d tries; RUNS has %+v", writer, seq, err, late.writes.Load(), stored)
		}
	}
}
