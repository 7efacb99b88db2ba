package engine_test

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
)

func statusState(t *testing.T, e *engine.Engine) jetstream.StreamState {
	t.Helper()
	info, err := statusStream(t, e).Info(t.Context(), jetstream.WithSubjectFilter(">"))
	if err != nil {
		t.Fatal(err)
	}
	return info.State
}
