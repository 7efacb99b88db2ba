package broadcaster_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// forms are the ways to get a Publisher. Each uses the key "worker", if it needs one.
var forms = map[string]func(*liveServer) (*broadcaster.Publisher, error){
	"NATS": func(s *liveServer) (*broadcaster.Publisher, error) {
		key := s.newKey(admin.CreateKeyRequest{Name: "worker", Role: "service", ActForUsers: true})
		return broadcaster.NewPublisher(s.dial(key, nats.CustomInboxPrefix("_INBOX_key.worker")), broadcaster.PublisherOptions{})
	},
	"HTTP": func(s *liveServer) (*broadcaster.Publisher, error) {
		return broadcaster.Connect(s.app.Endpoints().HTTP, s.newToken("worker"))
	},
	"embedded": func(s *liveServer) (*broadcaster.Publisher, error) { return s.app.Publisher(), nil },
}

// scenario is one test with one form.
type scenario struct {
	*testing.T
	*broadcaster.Publisher
	form   string
	server *liveServer
	ctx    context.Context
}

// inEachForm runs the scenarios in parallel, with one server for each form.
func inEachForm(t *testing.T, opts app.Options, scenarios map[string]func(scenario)) {
	t.Parallel()
	for form, newPublisher := range forms {
		t.Run(form, func(t *testing.T) {
			server := startServer(opts)
			t.Cleanup(server.stop)
			publisher, err := newPublisher(server)
			testkit.Must(t, err)
			for name, run := range scenarios {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
					defer cancel()
					run(scenario{t, publisher, form, server, ctx})
				})
			}
		})
	}
}

// id returns a run's id that no other scenario uses. It has characters that a URL must escape.
func (s scenario) id(name string) string {
	_, own, _ := strings.Cut(s.Name(), s.form)
	return own + "?%" + name
}

// conversation returns c1, or the scenario's own if its name says that it deletes that.
func (s scenario) conversation() status.ConversationID {
	if !strings.Contains(s.Name(), "conversation") || !strings.Contains(s.Name(), "deletion") {
		return "c1"
	}
	return status.ConversationID(fmt.Sprintf("%.8x", sha256.Sum256([]byte(s.Name()))))
}

func (s scenario) createConversation() {
	get(s.server.operator.Create(s.ctx, admin.CreateRequest{ID: s.conversation(), Owner: "ann"}))
}

func (s scenario) wantError(got, want error) {
	s.Helper()
	if !errors.Is(got, want) {
		s.Fatalf("got the error %v, want %v", got, want)
	}
}

func (s scenario) start(name string, opts broadcaster.RunOptions) *broadcaster.Run {
	s.Helper()
	run, err := s.StartRun(s.ctx, "c1", s.id(name), opts)
	testkit.Must(s, err)
	return run
}

func (s scenario) stored(name string) status.Run {
	s.Helper()
	run, err := s.GetRun(s.ctx, "c1", s.id(name))
	testkit.Must(s, err)
	return run
}

// wantEnd checks a run's state, and its error as JSON.
func (s scenario) wantEnd(name string, state status.RunState, reason string) status.Run {
	s.Helper()
	run := s.stored(name)
	if run.State != state || string(run.Error) != reason {
		s.Fatalf("run %s is %s with the error %s, want %s with %s", name, run.State, run.Error, state, reason)
	}
	return run
}

func (s scenario) cancel(name string) {
	s.Helper()
	testkit.Must(s, errorOnly(s.CancelRun(s.ctx, "c1", s.id(name), "ann")))
}
