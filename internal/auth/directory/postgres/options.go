package postgres

import (
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// Options are the settings of a Source. Zero means the default. Parameters are passed
// as text: PostgreSQL makes of them what the query compares them with.
type Options struct {
	// URL says where the database is: "postgres://user:password@host:5432/name". It
	// holds a password: it is never logged, nor part of an error.
	URL string
	// URLFile is a file that holds it, in place of URL. When it changes, new connections
	// are made as it says then. One of both is required.
	URLFile string
	// ListenURLFile is a file with the URL for LISTEN, if the other one leads to a pooler in
	// transaction mode or to a replica. It needs Listen.
	ListenURLFile string
	// Access returns a row when user $1 may see conversation $2. If it also returns one for
	// an unknown user, false, 0 and NULL mean no. Required.
	Access string
	// Conversation returns a row when there is a conversation $1, and is judged like
	// Access. Empty: every conversation exists.
	Conversation string
	// Categories returns the own categories of conversation $1, one a row. Empty: they
	// have none.
	Categories string
	// ConversationsOf returns the ids of the conversations of user $1, one a row. Empty:
	// nobody can tell.
	ConversationsOf string
	// Listen is the channel of the notifications of changes. Empty: there are none.
	Listen string
	// Timeout bounds each query, and is its transaction's statement_timeout. Default 1 s.
	Timeout time.Duration
	// Connections bounds the connections beside the one that listens. Default 8.
	Connections int
	// Retry is how long after a broken connection listening is tried again, at first;
	// it doubles up to 5 s. Default 100 ms.
	Retry time.Duration
	// Logger takes what an operator should know. Default: discard.
	Logger *slog.Logger
}

// Validate says which setting is missing or makes no sense.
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

// DefaultOptions are what the settings that may be left out are then.
func DefaultOptions() Options {
	return Options{Timeout: time.Second, Connections: 8, Retry: 100 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)}
}

// query is one of the team's, by the name that it has in the settings.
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
