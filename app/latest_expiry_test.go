//go:build integration

package app_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
)

func TestOpenInboxDropsTextOfExpiredRun(t *testing.T) {
	t.Parallel()
	onBothKindsOfNode(t, func(t *testing.T, start func(*testing.T, app.Options) runsServer) {
		var opts app.Options
		opts.Runs.MaxAge = time.Second
		s := start(t, opts)
		in := openInbox(t, s, s.alice, "")
		s.service.want(t, "PUT /c/runs/r", "", 200, "")
		s.service.want(t, "POST /c/statuses", `{"category":"engine","run":"r","append":"a","text":"Booked."}`, 200, "")
		in.wantLine(t, "|Booked.|[{r running  true}]")
		s.service.want(t, "POST /c/runs/r/end", `{"state":"completed"}`, 200, "")
		in.wantLine(t, "||[]")
	})
}
