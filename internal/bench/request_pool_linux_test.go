//go:build bench

package bench

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestPoolReplacesConnectionsThatServerClosedWhileIdle(t *testing.T) {
	var received atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	defer server.Close()
	e := &env{}
	defer e.stop()
	pool := e.newRequestPool()
	pool.host = server.Listener.Addr().String()
	useEveryConnection := func() {
		for range poolSize {
			testkit.Must(t, pool.post("/", bearer("key"), []byte("{}")))
		}
		testkit.Must(t, pool.flush(t.Context()))
	}

	useEveryConnection()
	server.CloseClientConnections()
	for range poolSize {
		c := <-pool.idle
		c.usedAt = c.usedAt.Add(-maxIdleTime)
		pool.idle <- c
	}
	useEveryConnection()
	if got := received.Load(); got != 2*poolSize {
		t.Errorf("the server received %d requests, want %d", got, 2*poolSize)
	}
}
