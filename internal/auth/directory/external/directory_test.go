package external_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestPageReportsMissingQuery(t *testing.T) {
	d, err := external.New(external.Options{Kind: external.Postgres, Postgres: postgres.Options{URL: "postgres://x@127.0.0.1:1/x", Access: "select 1"}}, nil)
	testkit.Must(t, err)
	defer func() { testkit.Must(t, d.Stop(t.Context())) }()
	if _, err := d.Page(t.Context(), "alice", "", 2); !errors.Is(err, status.ErrBadRequest) || !strings.Contains(err.Error(), "conversations_of is not set") {
		t.Errorf("got %v", err)
	}
}

func TestNewRejectsUnknownKind(t *testing.T) {
	opts := external.Options{Kind: "mongo"}
	if _, err := external.New(opts, nil); !opts.Elsewhere() || err == nil || !strings.Contains(err.Error(), `"mongo"`) {
		t.Errorf("got %v", err)
	}
}
