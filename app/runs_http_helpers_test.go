package app_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// runsServer is a server with a conversation "c" that alice and bob can access.
type runsServer struct {
	app                                *app.App
	dataDir                            string
	operator, service, alice, bob, eve adminCaller
}

func startRunsServer(t *testing.T, opts app.Options) runsServer {
	t.Helper()
	opts.DataDir = t.TempDir()
	s := runsServer{dataDir: opts.DataDir}
	s.app, s.operator = startAdminAPI(t, opts)
	s.operator.want(t, "POST /conversations", `{"id":"c","owner":"alice","members":["bob"]}`, 201, "")
	s.service = s.public(s.operator.withNewKey(t, "worker", "service").token)
	secret, err := keys.ReadTokenSecret(opts.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	for user, caller := range map[status.UserID]*adminCaller{"alice": &s.alice, "bob": &s.bob, "eve": &s.eve} {
		token, err := identity.Issue(secret, user, time.Hour, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		*caller = s.public(token)
	}
	return s
}

func (s runsServer) public(token string) adminCaller {
	return adminCaller{s.app.Endpoints().HTTP + "/v1/conversations", token, s.operator.client}
}

// postStatuses publishes to the conversation "c" with one more header, and returns the HTTP status.
func (s runsServer) postStatuses(t *testing.T, body io.Reader, header, value string) int {
	r, _ := http.NewRequest(http.MethodPost, s.service.base+"/c/statuses", body) // the URL is valid
	r.Header.Set("Authorization", "Bearer "+s.service.token)
	r.Header.Set(header, value)
	response, err := s.service.client.Do(r)
	if err != nil {
		t.Error(err)
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}
