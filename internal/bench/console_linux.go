package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

// RunConsole times the admin API's lists and the console's views on a server with many
// conversations, sessions, runs, statuses and audit records. It creates a conversation before each
// round of requests, so that the results do not depend on an unchanging directory.
func RunConsole(ctx context.Context, opts ConsoleOptions) (report ConsoleReport, err error) {
	report.Options = opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	s := e.newStatuswire(Statuswire, opts.Statuswire, opts.Conversations)
	if err := s.startForLoad(ctx, ""); err != nil {
		return report, err
	}
	ctx, closeSessions := context.WithCancel(ctx)
	defer closeSessions()
	if err := s.populateConsole(ctx, opts); err != nil {
		return report, err
	}
	if err := s.populateConsoleRuns(ctx, opts); err != nil {
		return report, err
	}
	report.Rows, err = s.timeAdminRequests(ctx, consoleRequests(opts), opts.Rounds)
	if err == nil && opts.Browser != "" {
		report.Views, err = e.timeConsoleViews(ctx, s, opts)
	}
	return report, err
}

// consoleRequest is a GET request. list names the field of the reply that holds the items.
type consoleRequest struct{ name, path, list string }

func consoleRequests(opts ConsoleOptions) []consoleRequest {
	first := conversationOf(0)
	user := personName(opts.Sessions - 1)
	return []consoleRequest{
		{"overview", "/overview", "nodes"},
		{"conversations", "/conversations?limit=50", "conversations"},
		{"conversations with last activity", "/conversations?limit=50&activity=true", "conversations"},
		{"search for one id", "/conversations?limit=50&q=" + conversationOf(opts.Conversations-1), "conversations"},
		{"search for part of a user id", "/conversations?limit=50&q=" + user[3:], "conversations"},
		{"search without a match", "/conversations?limit=50&q=absent", "conversations"},
		{"conversations of a member", "/conversations?limit=50&member=" + user, "conversations"},
		{"one conversation", "/conversations/" + first, ""},
		{"presence", "/conversations/" + first + "/presence?limit=50", "members"},
		{"history, newest first", "/conversations/" + first + "/history?limit=50&order=newest", "statuses"},
		{"history search without a match", "/conversations/" + first + "/history?limit=50&order=newest&q=absent", "statuses"},
		{"runs", "/conversations/" + first + "/runs?limit=50", "runs"},
		{"open runs of all conversations", "/runs?limit=50&state=running,waiting", "runs"},
		{"run filter without a match", "/runs?limit=50&state=failed", "runs"},
		{"run search without a match", "/runs?limit=50&q=absent", "runs"},
		{"run counts", "/runs/counts", ""},
		{"traffic", "/traffic", "samples"},
		{"failures", "/failures", "publishes"},
		{"sessions", "/sessions?limit=50", "sessions"},
		{"session search", "/sessions?limit=50&q=" + user[3:], "sessions"},
		{"diagnosis", "/diagnosis?conversation=" + first + "&user=" + personName(0), "sessions"},
		{"audit, newest first", "/audit?limit=50&order=newest", "records"},
		{"audit filter without a match", "/audit?limit=50&order=newest&actor=absent", "records"},
	}
}

// populateConsole imports the conversations and publishes one status to each, interleaved with
// up to 1,000 more to the first. The sessions that it opens stay open until ctx is done.
func (s *statuswireServer) populateConsole(ctx context.Context, opts ConsoleOptions) error {
	if err := s.importConversations(ctx, sharedConversations(opts.Conversations, opts.Sessions)); err != nil {
		return err
	}
	for i := range opts.Conversations {
		err := s.publish(i, appendStatus(nil, 0, i))
		if err == nil && i%(opts.Conversations/1000+1) == 0 {
			err = s.publish(0, appendStatus(nil, 0, i))
		}
		if err != nil {
			return err
		}
	}
	tokens, err := issueTokens(s.token, opts.Sessions, personName)
	if err = cmp.Or(err, s.flush(ctx)); err != nil {
		return err
	}
	for i, token := range tokens {
		events, err := sendRequest(ctx, http.MethodGet, s.endpoints.HTTP+"/v1/conversations/"+conversationOf(i)+"/events", bearer(token), nil)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = events.Close() })
	}
	return nil
}

func consoleRun(i int) string { return fmt.Sprint("job-", i) }

// populateConsoleRuns starts the runs, writes a coloured log to the second, and has statuses rejected.
func (s *statuswireServer) populateConsoleRuns(ctx context.Context, opts ConsoleOptions) error {
	const deltas, rejected = 2000, 100
	for i := range opts.Runs {
		err := s.startRun(ctx, i, consoleRun(i))
		if err == nil && i%10 == 0 {
			err = s.requestOnRun(ctx, i, consoleRun(i), `"op":"ask","question":"q","text":"Continue?"`)
		}
		if err != nil {
			return err
		}
	}
	for i := range deltas {
		if err := s.publish(1, fmt.Appendf(nil, `{"run":%q,"append":"output","text":"\u001b[32mok\u001b[0m step %d\n"}`, consoleRun(1), i)); err != nil {
			return err
		}
	}
	for i := range rejected {
		if _, err := s.nc.Request(subjectOf(i%opts.Conversations), []byte("{}"), deliveryTimeout); err != nil {
			return err
		}
	}
	return s.flush(ctx)
}

func (s *statuswireServer) timeAdminRequests(ctx context.Context, requests []consoleRequest, rounds int) ([]ConsoleRow, error) {
	token, err := keys.ReadToken(keys.Dir(s.dir), "operator")
	if err != nil {
		return nil, err
	}
	base := s.endpoints.Admin + "/v1/admin"
	rows := make([]ConsoleRow, len(requests))
	times := make([][]time.Duration, len(requests))
	for round := range rounds {
		if _, err := fetch(ctx, http.MethodPut, fmt.Sprint(base, "/conversations/added-", round), bearer(token), []byte(`{"owner":"owner"}`)); err != nil {
			return nil, err
		}
		for i, r := range requests {
			start := time.Now()
			var reply map[string]any
			body, err := fetch(ctx, http.MethodGet, base+r.path, bearer(token), nil)
			if err = cmp.Or(err, json.Unmarshal(body, &reply)); err != nil {
				return nil, err
			}
			times[i] = append(times[i], time.Since(start))
			items, _ := reply[r.list].([]any)
			summary := summarize(times[i])
			rows[i] = ConsoleRow{r.name, len(items), summary.p50, summary.max}
		}
	}
	return rows, nil
}
