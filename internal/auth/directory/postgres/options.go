package postgres

import (
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// Options configures a Source. A zero field selects its default. Query parameters are passed as
// text, and PostgreSQL converts them to the types that the query needs.
type Options struct {
	// URL is the database URL: "postgres://user:password@host:5432/name". It contains a
	// password, so it never appears in logs or errors.
	URL string
	// URLFile is a file that contains the URL. When it changes, new connections use the new
	// URL. Exactly one of URL and URLFile is required.
	URLFile string
	// ListenURLFile is a file with a separate URL for LISTEN, for use when the main URL points
	// to a replica or a pooler in transaction mode. It requires Listen.
	ListenURLFile string
	// Access is a query that returns a row if user $1 may access conversation $2. If it also
	// returns a row for an unknown user, the values false, 0 and NULL deny access. Required.
	Access string
	// Conversation is a query that returns a row if conversation $1 exists, interpreted like
	// Access. If empty, every conversation exists.
	Conversation string
	// Categories is a query that returns the custom categories of conversation $1, one per row.
	// If empty, there are none.
	Categories string
	// ConversationsOf is a query that returns the conversation ids of user $1, one per row. If
	// empty, listing is not supported.
	ConversationsOf string
	// Listen is the channel for change notifications. If empty, there are no notifications.
	Listen string
	// Timeout limits each query and is used as the transaction's statement_timeout. Default 1
	// s.
	Timeout time.Duration
	// Connections is the maximum pool size, not counting the LISTEN connection. Default 8.
	Connections int
	// Retry is the initial delay before reconnecting a failed LISTEN connection. It doubles up
	// to 5 s. Default 100 ms.
	Retry time.Duration
	// Logger receives operational messages. Default: discard.
	Logger *slog.Logger
}

// Validate reports the first missing or invalid option.
func (o Options) Validate() error {
	switch {
	case o.URL == "" && o.URLFile == "":
		return errors.New("the URL of the database is missing")
	case o.URL != "" && o.URLFile != "":
		return errors.New("the database URL is set both directly and in a file: keep one")
	case o.ListenURLFile != "" && o.Listen == "":
		return errors.New("listen_url_file is set without listen, the channel of the notifications")
	case o.Access == "":
		return errors.New("the access query is missing: it must return a row when user $1 may see conversation $2")
	case o.Timeout < 0 || o.Retry < 0:
		return fmt.Errorf("timeouts are %v and %v: they must not be negative", o.Timeout, o.Retry)
	case o.Connections < 0:
		return fmt.Errorf("connections is %d: it must not be negative", o.Connections)
	}
	return nil
}

// DefaultOptions returns the defaults of the optional settings.
func DefaultOptions() Options {
	return Options{Timeout: time.Second, Connections: 8, Retry: 100 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)}
}

// query is a configured query with the name of its setting.
type query struct {
	name, sql  string
	parameters []string
}

func (o Options) queries() []query {
	var set []query
	for _, q := range []query{
		{"access", o.Access, []string{"the user", "the conversation"}},
		{"conversation", o.Conversation, []string{"the conversation"}},
		{"categories", o.Categories, []string{"the conversation"}},
		{"conversations_of", o.ConversationsOf, []string{"the user"}},
	} {
		if q.sql != "" {
			set = append(set, q)
		}
	}
	return set
}
