//go:build integration

package app_test

import (
	"testing"

	"github.com/statuswire/statuswire/app"
)

func TestOpenInboxFollowsRestore(t *testing.T) {
	t.Parallel()
	onBothKindsOfNode(t, func(t *testing.T, start func(*testing.T, app.Options) runsServer) {
		s := start(t, app.Options{})
		const waiting, restore = "|Go?|[{r waiting  true}]", "POST /restore?replace=true&keep_runs_open=true"
		in := openInbox(t, s, s.alice, "")
		s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"Hello"}`, 200, "")
		before := s.operator.want(t, "GET /backup", "", 200, "")
		s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"Not in the backup"}`, 200, "")
		s.ask(t, "r", "")
		s.operator.want(t, "POST /conversations", `{"id":"d","owner":"alice"}`, 201, "")
		in.wantLine(t, waiting)
		after := s.operator.want(t, "GET /backup", "", 200, "")
		for range 2 {
			s.operator.want(t, restore, before, 200, "")
			in.wantLine(t, "|Hello|[]")
			in.wantConversations(t, "c")
			s.operator.want(t, restore, after, 200, "")
			in.wantLine(t, waiting)
			in.wantConversations(t, "c d")
		}
	})
}

func TestFullInboxIsRankedAgainAfterRestore(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Gateway.MaxLatest = 1
	s := startRunsServer(t, opts)
	s.operator.want(t, "POST /conversations", `{"id":"d","owner":"alice"}`, 201, "")
	in := openInbox(t, s, s.alice, "")
	before := s.operator.want(t, "GET /backup", "", 200, "")
	s.ask(t, "r", "")
	in.wantConversations(t, "c")
	s.operator.want(t, "POST /restore?replace=true", before, 200, "")
	in.wantConversations(t, "d")
}
