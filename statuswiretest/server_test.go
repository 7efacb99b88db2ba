package statuswiretest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
	"github.com/statuswire/statuswire/statuswiretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// export is the code under test.
func export(p *broadcaster.Publisher, id string) error {
	run, err := p.StartRun(context.Background(), "c1", id, broadcaster.RunOptions{})
	if err != nil {
		return err
	}
	_, err = io.WriteString(run.Part("log"), "12 rows")
	if err != nil {
		return err
	}
	answer, err := run.Ask(run.Context(), "Send it?", "Yes", "No")
	return run.End(context.Background(), answer.Value, err)
}

func TestTestAnswersAndCancels(t *testing.T) {
	t.Parallel()
	server := statuswiretest.Start(t)
	server.CreateConversation("c1", "alice", "bob")
	overHTTP, err := broadcaster.Connect(server.URL, server.Token)
	testkit.Must(t, err)
	for name, publisher := range map[string]*broadcaster.Publisher{"embedded": server.Publisher, "http": overHTTP} {
		answered, cancelled, ended := name+"-answered", name+"-cancelled", make(chan error, 2)
		go func() { ended <- export(publisher, answered) }()
		if asked := server.Answer("c1", answered, "bob", "Yes"); asked.Text != "Send it?" {
			t.Errorf("%s: the question is %+v", name, asked)
		}
		if run := server.WaitForEnd("c1", answered); run.State != status.RunCompleted || string(run.Result) != `"Yes"` || run.Parts["log"] != "12 rows" {
			t.Errorf("%s: got %+v", name, run)
		}
		testkit.Must(t, <-ended)

		go func() { ended <- export(publisher, cancelled) }()
		server.WaitFor("c1", cancelled, func(r status.Run) bool { return len(r.Questions) == 1 })
		server.Cancel("c1", cancelled, "alice")
		if run := server.WaitForEnd("c1", cancelled); run.State != status.RunCancelled || run.CancelledBy != "alice" {
			t.Errorf("%s: got %+v", name, run)
		}
		testkit.Must(t, <-ended)
	}
}

func TestUserTokenLogsInToConfiguredServer(t *testing.T) {
	t.Parallel()
	server := statuswiretest.Start(t, func(o *app.Options) { o.Gateway.TokenCookie = "session" })
	server.CreateConversation("c1", "alice")
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/v1/conversations/c1", nil)
	testkit.Must(t, err)
	request.AddCookie(&http.Cookie{Name: "session", Value: server.UserToken("alice")})
	response, err := http.DefaultClient.Do(request)
	testkit.Must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("got %s", response.Status)
	}
}

// failingTest records a fatal failure instead of failing.
type failingTest struct {
	testing.TB
	failures chan string
}

func (f failingTest) Fatalf(format string, args ...any) {
	f.failures <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestMistakesFailWithTheirCause(t *testing.T) {
	t.Parallel()
	failing := failingTest{t, make(chan string, 1)}
	server := statuswiretest.Start(failing)
	server.CreateConversation("c1", "alice")
	for _, id := range []string{"open", "done"} {
		_, err := server.Publisher.QueueRun(t.Context(), "c1", id, broadcaster.RunOptions{})
		testkit.Must(t, err)
	}
	testkit.Must(t, server.Publisher.EndRun(t.Context(), "c1", "done", nil, nil))
	for want, mistake := range map[string]func(){
		"did not ask alice a question: its state is completed": func() { server.Answer("c1", "done", "alice", "Yes") },
		"not yours":            func() { server.Cancel("c1", "open", "mallory") },
		"unknown conversation": func() { server.WaitForEnd("c2", "open") },
	} {
		go func() {
			mistake()
			failing.failures <- "no failure"
		}()
		if got := <-failing.failures; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
