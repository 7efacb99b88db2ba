//go:build integration

package app_test

import (
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The new conversation is older than the oldest stored status, which is its own, but nothing has expired since.
func TestOnlyAnOldConversationIsToldOfExpiredStatuses(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Engine.Retention.MaxAge = 3 * time.Second
	s := startRunsServer(t, opts)
	s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"expires"}`, 200, "")
	testkit.Eventually(t, "the status expires", func() bool {
		return !strings.Contains(s.alice.want(t, "GET /c/history", "", 200, ""), "expires")
	})
	began := time.Now()
	s.operator.want(t, "POST /conversations", `{"id":"new","owner":"alice"}`, 201, "")
	s.service.want(t, "POST /new/statuses", `{"category":"tool","text":"today"}`, 200, "")

	for _, id := range []string{"new", "c"} {
		for request, caller := range map[string]adminCaller{
			"GET /" + id + "/history?last=5":                     s.alice,
			"GET /" + id + "/history?last=5&before=2":            s.alice,
			"GET /" + id + "/history":                            s.alice,
			"GET /conversations/" + id + "/history":              s.operator,
			"GET /conversations/" + id + "/history?order=newest": s.operator,
		} {
			hasGap := strings.Contains(caller.want(t, request, "", 200, ""), `"truncated"`)
			isOld := id == "c" || time.Since(began) > opts.Engine.Retention.MaxAge
			if hasGap && !isOld || !hasGap && id == "c" {
				t.Errorf("%s: the gap is reported: %t", request, hasGap)
			}
		}
	}
}
