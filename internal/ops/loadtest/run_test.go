package loadtest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/status"
)

func TestCleanUpRetriesTemporaryErrorsAndNamesWhatIsLeft(t *testing.T) {
	var asked []status.ConversationID
	replies := []error{&status.Error{Code: 503}, nil, errors.New("connection closed")}
	l := newLoad(Target{Users: []User{{ID: "alice"}}, Delete: func(_ context.Context, id status.ConversationID) error {
		asked = append(asked, id)
		return replies[len(asked)-1]
	}}, Options{Scenario: Private, Sockets: 2, Prefix: "bench-x-"})
	l.conversations[1].created = true
	if err := l.cleanUp(t.Context()); err != nil || !slices.Equal(asked, []status.ConversationID{"bench-x-1", "bench-x-1"}) {
		t.Errorf("deleted %v: %v", asked, err)
	}
	if err := l.cleanUp(t.Context()); err == nil || !strings.Contains(err.Error(), "bench-x- may be left") {
		t.Errorf("with the server gone: %v", err)
	}
}
