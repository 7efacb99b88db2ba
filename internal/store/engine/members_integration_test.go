//go:build integration

package engine_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/status"
)

func TestRemoveMemberAcceptsOnlyStoppedNodes(t *testing.T) {
	t.Parallel()
	engines, options := enginetest.StartCluster(t)
	wantErr := func(by int, name string, want error) {
		t.Helper()
		if err := engines[by].RemoveMember(t.Context(), name); !errors.Is(err, want) {
			t.Errorf("node %d removes %s: %v, want: %v", by, name, err, want)
		}
	}
	wantErr(0, "n1", engine.ErrMemberRunning)
	wantErr(0, "n0", engine.ErrMemberRunning)
	wantErr(0, "n7", engine.ErrUnknownMember)

	enginetest.Stop(t, engines[1])
	awaitGone(t, engines[2], "n1")
	if err := engines[2].RemoveMember(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	wantErr(2, "n1", engine.ErrUnknownMember)

	// An operator can move the STATUS leader, for example before maintenance.
	operator := enginetest.Dial(t, engines[0], options[0].Keys.Operator, nats.CustomInboxPrefix(status.InboxOperator))
	for deadline := time.Now().Add(30 * time.Second); ; {
		answer, err := operator.Request("$JS.API.STREAM.LEADER.STEPDOWN.STATUS", nil, time.Second)
		if err == nil && strings.Contains(string(answer.Data), `"success":true`) {
			break
		}
		if time.Now().After(deadline) { // allows for an election, if the stopped node was the leader
			t.Fatalf("step-down: %v, %v", answer, err)
		}
	}

	enginetest.Stop(t, engines[0])
	awaitGone(t, engines[2], "n0")
	wantErr(2, "n0", engine.ErrNoQuorum)
}

func awaitGone(t *testing.T, e *engine.Engine, name string) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if m, err := e.Members(); err == nil && slices.Contains(m.Gone, name) {
			return
		}
	}
	t.Fatalf("%s is not listed as gone", name)
}
