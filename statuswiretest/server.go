// Package statuswiretest runs a real Statuswire server in the process of a test. The code under test
// reports to it, and the test reads the runs and plays the users:
//
//	server := statuswiretest.Start(t)
//	server.CreateConversation("c1", "alice")
//	go export(server.Publisher, "c1", "job-1")
//	server.Answer("c1", "job-1", "alice", "Yes")
//	run := server.WaitForEnd("c1", "job-1")
//
// The methods fail the test with t.Fatal, so call them from its goroutine. Those that wait give up
// after a minute. A server uses real time, so it cannot run in a testing/synctest bubble.
package statuswiretest

import (
	"context"
	"log/slog"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// Server is a running server. Servers share nothing, so their tests may run in parallel.
type Server struct {
	// Publisher is a client of the server. It may also manage conversations and act for users.
	Publisher *broadcaster.Publisher
	// URL and Token are the arguments of broadcaster.Connect, or the values of STATUSWIRE_URL and
	// STATUSWIRE_TOKEN. Token has the rights of Publisher.
	URL, Token string

	t     testing.TB
	users *users // a pointer keeps Server comparable
}

// Start starts a server on a free loopback port, and stops it and deletes its data when the test
// ends. Its warnings go to the test's log. configure may change the options, for example to add a
// webhook.
func Start(t testing.TB, configure ...func(*app.Options)) *Server {
	t.Helper()
	opts := app.Options{
		DataDir: t.TempDir(), NoPorts: true, HTTP: "127.0.0.1:0",
		Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	for _, change := range configure {
		change(&opts)
	}
	s := &Server{t: t}
	server, err := app.New(opts)
	s.must("start the server", err)
	t.Cleanup(func() {
		if err := server.Stop(context.Background()); err != nil {
			t.Errorf("statuswiretest: stop the server: %v", err)
		}
	})
	s.must("start the server", server.Start(context.Background()))
	set, err := keys.Load(opts.DataDir)
	s.must("read the keys", err)
	s.Token, err = keys.EmbeddedToken(set)
	s.must("read the keys", err)
	s.Publisher = server.Publisher()
	s.URL = server.Endpoints().HTTP
	s.users = &users{
		tokens:            opts.Token.OrSharedSecret(set.TokenSecret),
		developmentSecret: set.TokenSecret,
		directory:         opts.Directory,
		members:           map[status.ConversationID][]status.UserID{},
	}
	return s
}

func (s *Server) must(action string, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("statuswiretest: %s: %v", action, err)
	}
}
