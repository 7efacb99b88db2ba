package bench

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
)

// RunFeed measures how much the server's resident memory grows when each user opens the
// latest feed over SSE. Users share no conversation, and each conversation has one status.
func RunFeed(ctx context.Context, opts FeedOptions) (report FeedReport, err error) {
	report.Options = opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	s := e.newStatuswire(Statuswire, opts.Statuswire, opts.Users*opts.Conversations)
	if err := s.populateFeeds(ctx, opts.Users); err != nil {
		return report, err
	}
	if err := s.launch(); err != nil { // a restart, or the import's garbage would hide the growth
		return report, err
	}
	if report.Before, err = s.child.rssAfter(ctx, opts.Settle); err != nil {
		return report, err
	}
	for i := range opts.Users {
		feed, err := s.openFeed(ctx, userName(i), opts.Conversations)
		if err != nil {
			return report, fmt.Errorf("feed of %s: %w", userName(i), err)
		}
		defer feed.Close()
	}
	if report.Opened, err = s.child.rss(); err != nil {
		return report, err
	}
	report.Held, err = s.child.rssAfter(ctx, opts.Settle)
	return report, err
}

// populateFeeds starts the server, divides the conversations among the users, publishes a status
// to each and stops the server.
func (s *statuswireServer) populateFeeds(ctx context.Context, users int) error {
	if err := s.startForLoad(ctx, ""); err != nil {
		return err
	}
	defer s.close()
	if err := s.importConversations(ctx, privateConversations(s.subjects, users)); err != nil {
		return err
	}
	for i := range s.subjects {
		if err := s.publish(i, appendStatus(nil, 0, i)); err != nil {
			return err
		}
	}
	return s.flush(ctx)
}

// openFeed returns the open response once the feed has sent its initial statuses.
func (s *statuswireServer) openFeed(ctx context.Context, user string, want int) (io.ReadCloser, error) {
	token, err := s.token(user)
	if err != nil {
		return nil, err
	}
	feed, err := sendRequest(ctx, http.MethodGet, s.endpoints.HTTP+"/v1/latest", bearer(token), nil)
	if err != nil {
		return nil, err
	}
	statuses := 0
	line := ""
	for lines := bufio.NewScanner(feed); line != "event: ready" && lines.Scan(); {
		if line = lines.Text(); line == "event: status" {
			statuses++
		}
	}
	if line != "event: ready" || statuses != want {
		_ = feed.Close()
		return nil, fmt.Errorf("received %d of %d statuses, ending in %q", statuses, want, line)
	}
	return feed, nil
}
