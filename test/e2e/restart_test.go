//go:build e2e

package e2e

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

func TestAcknowledgedStatusesSurviveRestart(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		end  func(*statuswire) error
	}{
		{"ended by SIGTERM", (*statuswire).Stop},
		{"killed", func(s *statuswire) error { s.Kill(); return nil }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			s := startStatuswireIn(t, dir)
			s.run(t, "conversation", "create", "c1", "--owner", "alice")
			js, err := jetstream.New(connectAs(t, s, "service"), longJetStreamTimeout)
			if err != nil {
				t.Fatal(err)
			}
			const count = 200
			for i := range count {
				if _, err := js.Publish(t.Context(), "status.c1.engine", fmt.Appendf(nil, `{"text":"step %d"}`, i+1)); err != nil {
					t.Fatal(err)
				}
			}
			if err := c.end(s); err != nil {
				t.Errorf("the end: %v", err)
			}

			again := startStatuswireIn(t, dir)
			if js, err = jetstream.New(connectAs(t, again, "operator"), longJetStreamTimeout); err != nil {
				t.Fatal(err)
			}
			stream, err := js.Stream(t.Context(), "STATUS")
			if err != nil {
				t.Fatal(err)
			}
			if state := stream.CachedInfo().State; state.Msgs != count || state.LastSeq != count {
				t.Errorf("%d of %d statuses are left, the last is %d", state.Msgs, count, state.LastSeq)
			}
			if got := again.run(t, "conversation", "list", "--owner", "alice"); got == "" {
				t.Error("the conversation is gone")
			}
			if js, err = jetstream.New(connectAs(t, again, "service"), longJetStreamTimeout); err != nil {
				t.Fatal(err)
			}
			ack, err := js.Publish(t.Context(), "status.c1.engine", []byte(`{"text":"on we go"}`))
			if err != nil {
				t.Fatal(err)
			}
			if ack.Sequence != count+1 {
				t.Errorf("the next status is %d, want %d", ack.Sequence, count+1)
			}
		})
	}
}
