package bench

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// RunFeed measures how much the server's resident memory grows when each user opens the
// latest feed over SSE. Users share no conversation, and each conversation has one status.
func RunFeed(ctx context.Context, opts FeedOptions) (report FeedReport, err error) {
	report.Options = opts
	if err := opts.Validate(); err != nil {
		return report, err
	}
	dir, remove, err := scratch()
	if err != nil {
		return report, err
	}
	defer remove(&err)
	log, users := cmp.Or(opts.Log, io.Discard), stormUsers(opts.Users)
	s := &statuswireServer{dir: dir, binary: opts.Statuswire, subjects: opts.Users * opts.Conversations}
	if err := s.configureForLoad(ctx); err != nil {
		return report, err
	}
	if err := s.launch(log); err != nil {
		return report, err
	}
	err = s.populateFeeds(ctx, users)
	s.close() // restart, or the import's garbage would hide the growth
	if err != nil {
		return report, err
	}
	if err := s.launch(log); err != nil {
		return report, err
	}
	defer s.close()
	tokens, err := s.tokens(users)
	if err != nil {
		return report, err
	}
	settled := func() (int, error) {
		if err := sleep(ctx, opts.Settle); err != nil {
			return 0, err
		}
		return s.process().rss()
	}
	if report.Before, err = settled(); err != nil {
		return report, err
	}
	for _, user := range users {
		feed, err := openFeed(ctx, s.endpoints.HTTP, tokens[user], opts.Conversations)
		if err != nil {
			return report, fmt.Errorf("feed of %s: %w", user, err)
		}
		defer feed.Close()
	}
	if report.Opened, err = s.process().rss(); err != nil {
		return report, err
	}
	report.Held, err = settled()
	return report, err
}

// populateFeeds divides the conversations among the users and publishes a status to each.
func (s *statuswireServer) populateFeeds(ctx context.Context, users []string) error {
	all := make([]directory.Conversation, s.subjects)
	for i := range all {
		all[i] = directory.Conversation{ID: status.ConversationID(conversationOf(i)), Owner: status.UserID(users[i%len(users)])}
	}
	if err := s.importConversations(ctx, all); err != nil {
		return err
	}
	for i := range all {
		if err := s.publish(i, appendStatus(nil, 0, i)); err != nil {
			return err
		}
	}
	return s.flush(ctx)
}

// openFeed returns the open response once the feed has sent its initial statuses.
func openFeed(ctx context.Context, base, token string, want int) (io.Closer, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/v1/latest", nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	statuses, line := 0, ""
	for lines := bufio.NewScanner(response.Body); line != "event: ready" && lines.Scan(); {
		if line = lines.Text(); line == "event: status" {
			statuses++
		}
	}
	if line != "event: ready" || statuses != want {
		_ = response.Body.Close()
		return nil, fmt.Errorf("%s with %d of %d statuses, ending in %q", response.Status, statuses, want, line)
	}
	return response.Body, nil
}
