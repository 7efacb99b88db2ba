package external_test

import (
	"errors"
	"strings"
	"testing"
	"time"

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

// Nodes compare the digest of this text, also during a rolling upgrade.
func TestAnswersKeepTheirText(t *testing.T) {
	o := external.Options{Kind: external.HTTP}
	o.Cache.LastGood = time.Minute
	o.Cache.AcceptUnknown = true
	const want = "http {Timeout:0s Heard:0s Unheard:0s Negative:0s LastGood:1m0s Known:0s MaxAnswers:0 MaxNegatives:0 AcceptUnknown:true}"
	if got := o.Answers(); got != want {
		t.Errorf("got %s", got)
	}
}
