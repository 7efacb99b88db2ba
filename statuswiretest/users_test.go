package statuswiretest_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
	"github.com/statuswire/statuswire/statuswiretest"
)

func TestUsersWithAccessInToken(t *testing.T) {
	t.Parallel()
	for name, configure := range map[string]func(*app.Options){
		"the defaults": func(*app.Options) {},
		"an issuer and a path": func(o *app.Options) {
			o.Directory.Token.ClaimPath = []string{"app_metadata", "rooms"}
			o.Token.Issuers = []app.Issuer{{
				Name: "app", Audience: "statuswire", UserClaim: "uid",
				Algorithms: []app.Algorithm{"HS256"}, Secret: []byte(strings.Repeat("s", 32)),
			}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			failing := failingTest{t, make(chan string, 1)}
			server := statuswiretest.Start(failing, func(o *app.Options) { o.Directory.Kind = "token" }, configure)
			ended := make(chan error, 1)
			go func() { ended <- export(server.Publisher, "answered") }()
			server.Answer("c1", "answered", "bob", "Yes")
			testkit.Must(t, <-ended)
			if run := server.WaitForEnd("c1", "answered"); string(run.Result) != `"Yes"` {
				t.Errorf("got %+v", run)
			}

			server.CreateConversation("c1", "alice")
			_, err := server.Publisher.QueueRun(t.Context(), "c1", "queued", broadcaster.RunOptions{})
			testkit.Must(t, err)
			go server.Cancel("c1", "queued", "mallory")
			if got := <-failing.failures; !strings.Contains(got, "not yours") {
				t.Errorf("mallory's cancel: %s", got)
			}
			server.Cancel("c1", "queued", "alice")
			if run := server.WaitForEnd("c1", "queued"); run.CancelledBy != "alice" {
				t.Errorf("got %+v", run)
			}

			for user, want := range map[status.UserID]int{"alice": http.StatusOK, "mallory": http.StatusNotFound} {
				request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/v1/conversations/c1", nil)
				testkit.Must(t, err)
				request.Header.Set("Authorization", "Bearer "+server.UserToken(user))
				response, err := http.DefaultClient.Do(request)
				testkit.Must(t, err)
				response.Body.Close()
				if response.StatusCode != want {
					t.Errorf("%s got %s", user, response.Status)
				}
			}
		})
	}
}
