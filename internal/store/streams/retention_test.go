package streams_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/streams"
)

// This tests the boundary to the nanosecond, which real statuses cannot hit.
func TestAgeCutoffIsInclusive(t *testing.T) {
	cutoff := time.Unix(1_000_000, 0)
	for _, c := range []struct {
		name   string
		state  jetstream.StreamState
		tooOld bool
	}{
		{"an empty stream", jetstream.StreamState{}, false},
		{"one at the cutoff", jetstream.StreamState{Msgs: 1, FirstTime: cutoff}, true},
		{"one a nanosecond later", jetstream.StreamState{Msgs: 1, FirstTime: cutoff.Add(1)}, false},
	} {
		if got := streams.TooOld(c.state, cutoff); got != c.tooOld {
			t.Errorf("%s: too old is %v", c.name, got)
		}
	}
}
