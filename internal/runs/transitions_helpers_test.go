package runs_test

import (
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (s *server) timeOut(run string) status.Run {
	testkit.Eventually(s.t, run+" times out", func() bool {
		s.ShortenQueueTimeout(s.c, run)
		s.Elapse(time.Hour)
		return s.get(run).State.Ended()
	})
	return s.get(run)
}
