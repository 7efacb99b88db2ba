package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// startAsync starts a server in the background. The channel receives the result of Start.
func startAsync(t *testing.T, opts engine.Options) (*engine.Engine, <-chan error) {
	t.Helper()
	e, err := engine.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { enginetest.Stop(t, e) })
	started := make(chan error, 1)
	go func() { started <- e.Start(t.Context()) }()
	return e, started
}

// wantWaitingFor waits until Waits contains all substrings.
func wantWaitingFor(t *testing.T, e *engine.Engine, substrings ...string) {
	t.Helper()
	for deadline := time.Now().Add(90 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		waitingFor, missing := e.Waits(), ""
		for _, w := range substrings {
			if !strings.Contains(waitingFor, w) {
				missing = w
			}
		}
		if missing == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waiting for %q, want it to contain %q", waitingFor, missing)
		}
	}
}
