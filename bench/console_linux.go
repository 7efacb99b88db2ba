package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// RunConsole times the admin API's lists and searches on a server with many conversations,
// sessions, statuses and audit records. Before each round it creates a conversation, so that
// no result rests on a directory that never changes.
func RunConsole(ctx context.Context, opts ConsoleOptions) (report ConsoleReport, err error) {
	report.Options = opts
	if err := opts.Validate(); err != nil {
		return report, err
	}
	dir, remove, err := scratch()
	if err != nil {
		return report, err
	}
	defer remove(&err)
	s := &statuswireServer{dir: dir, binary: opts.Statuswire, subjects: opts.Conversations}
	if err := s.configureForLoad(ctx); err != nil {
		return report, err
	}
	if err := s.launch(cmp.Or(opts.Log, io.Discard)); err != nil {
		return report, err
	}
	defer s.close()
	ctx, closeSessions := context.WithCancel(ctx)
	defer closeSessions()
	if err := s.populateConsole(ctx, opts); err != nil {
		return report, err
	}
	token, err := os.ReadFile(keys.TokenFile(keys.Dir(dir), "operator"))
	if err != nil {
		return report, err
	}
	api := adminAPI{s.endpoints.Admin + "/v1/admin", strings.TrimSpace(string(token))}
	report.Rows, err = api.timeRequests(ctx, consoleRequests(opts), opts.Rounds)
	return report, err
}

// consoleRequest is a GET, and the field of its reply that holds the list.
type consoleRequest struct{ name, path, list string }

func consoleRequests(opts ConsoleOptions) []consoleRequest {
	first, user := conversationOf(0), personOf(opts.Sessions-1, opts.Sessions)
	return []consoleRequest{
		{"overview", "/overview", "nodes"},
		{"conversations", "/conversations?limit=50", "conversations"},
		{"search for one id", "/conversations?limit=50&q=" + conversationOf(opts.Conversations-1), "conversations"},
		{"search for part of a user id", "/conversations?limit=50&q=" + user[3:], "conversations"},
		{"search without a match", "/conversations?limit=50&q=absent", "conversations"},
		{"conversations of a member", "/conversations?limit=50&member=" + user, "conversations"},
		{"one conversation", "/conversations/" + first, ""},
		{"presence", "/conversations/" + first + "/presence?limit=50", "members"},
		{"history, newest first", "/conversations/" + first + "/history?limit=50&order=newest", "statuses"},
		{"history search without a match", "/conversations/" + first + "/history?limit=50&order=newest&q=absent", "statuses"},
		{"runs", "/conversations/" + first + "/runs?limit=50", "runs"},
		{"sessions", "/sessions?limit=50", "sessions"},
		{"session search", "/sessions?limit=50&q=" + user[3:], "sessions"},
		{"diagnosis", "/diagnosis?conversation=" + first + "&user=" + personOf(0, opts.Sessions), "sessions"},
		{"audit, newest first", "/audit?limit=50&order=newest", "records"},
		{"audit filter without a match", "/audit?limit=50&order=newest&actor=absent", "records"},
	}
}

// populateConsole imports the conversations and publishes a status to each, with up to 1,000
// more to the first in between. The sessions that it opens end with ctx.
func (s *statuswireServer) populateConsole(ctx context.Context, opts ConsoleOptions) error {
	all, users := make([]directory.Conversation, opts.Conversations), make([]string, opts.Sessions)
	for i := range users {
		users[i] = personOf(i, opts.Sessions)
	}
	for i := range all {
		all[i] = directory.Conversation{ID: status.ConversationID(conversationOf(i)), Owner: status.UserID(personOf(i, opts.Sessions)),
			Members: []status.UserID{status.UserID(personOf(i+1, opts.Sessions))}}
	}
	if err := s.importConversations(ctx, all); err != nil {
		return err
	}
	for i := range all {
		err := s.publish(i, appendStatus(nil, 0, i))
		if err == nil && i%(len(all)/1000+1) == 0 {
			err = s.publish(0, appendStatus(nil, 0, i))
		}
		if err != nil {
			return err
		}
	}
	if err := s.flush(ctx); err != nil {
		return err
	}
	tokens, err := s.tokens(users)
	if err != nil {
		return err
	}
	for i, user := range users {
		events, err := sendWithToken(ctx, http.MethodGet, s.endpoints.HTTP+"/v1/conversations/"+conversationOf(i)+"/events", tokens[user], "")
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = events.Close() })
	}
	return nil
}

// sendWithToken returns the body of a successful response.
func sendWithToken(ctx context.Context, method, url, token, body string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode/100 != 2 {
		defer response.Body.Close()
		reply, _ := io.ReadAll(response.Body) // the status is the error; the body only explains it
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, response.Status, reply)
	}
	return response.Body, nil
}

type adminAPI struct{ base, token string }

func (a adminAPI) call(ctx context.Context, method, path, body string) (reply map[string]any, err error) {
	response, err := sendWithToken(ctx, method, a.base+path, a.token, body)
	if err != nil {
		return nil, err
	}
	defer response.Close()
	data, err := io.ReadAll(response)
	if err == nil {
		err = json.Unmarshal(data, &reply)
	}
	return reply, err
}

func (a adminAPI) timeRequests(ctx context.Context, requests []consoleRequest, rounds int) ([]ConsoleRow, error) {
	rows, times := make([]ConsoleRow, len(requests)), make([][]time.Duration, len(requests))
	for round := range rounds {
		if _, err := a.call(ctx, http.MethodPut, fmt.Sprint("/conversations/added-", round), `{"owner":"owner"}`); err != nil {
			return nil, err
		}
		for i, r := range requests {
			began := time.Now()
			reply, err := a.call(ctx, http.MethodGet, r.path, "")
			if err != nil {
				return nil, err
			}
			times[i] = append(times[i], time.Since(began))
			slices.Sort(times[i])
			items, _ := reply[r.list].([]any)
			rows[i] = ConsoleRow{r.name, len(items), times[i][(round+1)/2], times[i][round]}
		}
	}
	return rows, nil
}
