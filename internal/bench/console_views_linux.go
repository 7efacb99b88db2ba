package bench

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"path/filepath"
	"time"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

//go:embed console_views.mjs
var consoleViewsScript string

// consoleViews returns the name and the path of every view.
func consoleViews() [][2]string {
	busy := "conversations/" + conversationOf(0)
	streaming := "conversations/" + conversationOf(1)
	user := personName(0)
	return [][2]string{
		{"overview", ""}, {"conversations", "conversations"}, {"runs", "runs"},
		{"live", busy}, {"live, joined deltas", streaming}, {"history", busy + "/history"}, {"history, joined deltas", streaming + "/history"},
		{"runs of a conversation", streaming + "/runs"}, {"run", streaming + "/runs/" + consoleRun(1)}, {"members", busy + "/members"},
		{"rejected publishes", "failures"}, {"failed webhooks", "failures/webhooks"},
		{"sessions", "users"}, {"user", "users?user=" + user}, {"blocked users", "users/blocked"}, {"revoked tokens", "users/revoked"},
		{"why", "why?user=" + user + "&conversation=" + conversationOf(0)},
		{"audit", "audit"}, {"refusals", "audit/security"}, {"keys", "keys"},
	}
}

// timeConsoleViews opens each view as a new page, like a link.
func (e *env) timeConsoleViews(ctx context.Context, s *statuswireServer, opts ConsoleOptions) (rows []ConsoleRow, err error) {
	module, pathErr := filepath.Abs(opts.Browser)
	token, err := keys.ReadToken(keys.Dir(s.dir), "operator")
	if err := cmp.Or(pathErr, err); err != nil {
		return nil, err
	}
	node, err := e.start("node", "--input-type=module", "--eval", consoleViewsScript)
	if err != nil {
		return nil, err
	}
	defer node.stdin.Close() // the script then closes Chromium
	defer context.AfterFunc(ctx, node.stop)()
	for _, view := range consoleViews() {
		request := map[string]string{"module": module, "token": token, "url": s.endpoints.Admin + "/console/" + view[1]}
		var times []time.Duration
		var loaded struct {
			Millis float64
			Items  int
			Error  string
		}
		for range opts.Rounds {
			sendErr := json.NewEncoder(node.stdin).Encode(request)
			line, err := node.line()
			if err = cmp.Or(sendErr, err, json.Unmarshal([]byte(line), &loaded)); err != nil {
				return nil, fmt.Errorf("load the view %q: %w", view[0], err)
			}
			if loaded.Error != "" {
				return nil, fmt.Errorf("the view %q reports: %s", view[0], loaded.Error)
			}
			times = append(times, time.Duration(loaded.Millis*float64(time.Millisecond)))
		}
		summary := summarize(times)
		rows = append(rows, ConsoleRow{view[0], loaded.Items, summary.p50, summary.max})
	}
	return rows, nil
}
