package engine_test

import (
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// nats-server subscribes to an account's replies while it forwards the first request through an import.
func TestConcurrentFirstRequestsThroughImportGetReplies(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	start := make(chan struct{})
	var requests sync.WaitGroup
	for range 8 {
		nc := enginetest.Connect(t, e, natsconf.ComponentAdminHTTP)
		requests.Go(func() {
			<-start
			if _, err := nc.Request("$JS.API.STREAM.INFO.STATUS", nil, testkit.WaitLimit); err != nil {
				t.Error(err)
			}
		})
	}
	close(start)
	requests.Wait()
}
