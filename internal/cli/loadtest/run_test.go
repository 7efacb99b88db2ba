package loadtest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/status"
)

func TestCleanUpRetriesAndReportsLeftoverConversations(t *testing.T) {
	var deleted []status.ConversationID
	replies := []error{&status.Error{Code: 503}, nil, errors.New("connection closed")}
	l := newLoad(Target{Users: []User{{ID: "alice"}}, Delete: func(_ context.Context, id status.ConversationID) error {
		deleted = append(deleted, id)
		return replies[len(deleted)-1]
	}}, Options{Scenario: Private, Sockets: 2, Prefix: "bench-x-"})
	l.conversations[1].created = true
	if err := l.cleanUp(t.Context()); err != nil || !slices.Equal(deleted, []status.ConversationID{"bench-x-1", "bench-x-1"}) {
		t.Errorf("deleted %v: %v", deleted, err)
	}
	if err := l.cleanUp(t.Context()); err == nil || !strings.Contains(err.Error(), "bench-x- may be left") {
		t.Errorf("with the server gone: %v", err)
	}
}
