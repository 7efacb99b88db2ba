//go:build integration

package kv_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/directorytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestSuite(t *testing.T) {
	t.Parallel()
	engines := map[*testing.T]*engine.Engine{}
	directorytest.Run(t, func(t *testing.T) directorytest.Directory {
		if engines[t] == nil {
			engines[t] = startEngine(t)
		}
		return kv.New(connect(t, engines[t], natsconf.ComponentDirectory), kv.Options{})
	})
}

func TestLookupConformance(t *testing.T) {
	t.Parallel()
	directorytest.RunReader(t, func(t *testing.T) (directorytest.Reader, directorytest.Content) {
		d := startDirectory(t, startEngine(t), kv.Options{})
		return d, directoryEditor{d, t}
	})
}

// directoryEditor changes the directory in the same way as the CLI.
type directoryEditor struct {
	*kv.Directory
	t *testing.T
}

func (c directoryEditor) Put(id status.ConversationID, categories ...string) {
	testkit.Must(c.t, c.Create(c.t.Context(), directory.Conversation{ID: id, Owner: "nobody"}))
	for _, name := range categories {
		_, err := c.AddCategory(c.t.Context(), id, status.Category(name))
		testkit.Must(c.t, err)
	}
}

func (c directoryEditor) Delete(id status.ConversationID) {
	testkit.Must(c.t, c.Directory.Delete(c.t.Context(), id))
}

func (c directoryEditor) Grant(id status.ConversationID, user status.UserID) {
	_, err := c.AddMember(c.t.Context(), id, user)
	testkit.Must(c.t, err)
}

func (c directoryEditor) Revoke(id status.ConversationID, user status.UserID) {
	_, err := c.RemoveMember(c.t.Context(), id, user)
	testkit.Must(c.t, err)
}
