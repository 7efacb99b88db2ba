//go:build bulk

package runs_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/status"
)

func TestLargeConversationsCannotStarveSmallOnes(t *testing.T) {
	for _, large := range []int{1, 3, 20} {
		t.Run(fmt.Sprint(large, " large"), func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{StorageBytes: 2 << 20})
			s.complete("ended", "kept")
			s.Elapse(time.Hour)
			text := strings.Repeat("x", 30_000)
			for c := range large {
				s.c = status.ConversationID(fmt.Sprint("large", c))
				s.do("", nil, `{"op":"start","run":"r"}`)
				var statusErr *status.Error
				for i := 0; statusErr == nil; i++ {
					statusErr = s.publish("engine", delta("r", "a", strconv.Itoa(i), text))
				}
				s.check("the last delta", statusErr, status.ErrUnavailable)
			}
			s.c = "c"
			for range 2 {
				s.do("", nil, `{"op":"start","run":"r"}`)
				s.check("a delta", s.publish("engine", `{"run":"r","append":"a","text":"x"}`), nil)
				if n := s.Victims(); n != 0 || s.get("ended").Parts["a"] != "kept" {
					t.Errorf("%d runs would be evicted", n)
				}
				s.restart()
			}
		})
	}
}
