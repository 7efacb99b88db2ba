package authcallout_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

// Otherwise unauthenticated clients could block every worker on an unresponsive issuer.
func TestWorkersDoNotWaitForIssuerKeys(t *testing.T) {
	t.Parallel()
	requested, end := make(chan struct{}, 1), make(chan struct{})
	issuer := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		requested <- struct{}{}
		<-end
	}))
	defer issuer.Close()
	defer close(end)
	v, err := identity.New(identity.Options{Issuers: []identity.Issuer{{Name: "id", NoAudience: true, Algorithms: []jwk.Algorithm{jwk.ES256}, JWKS: identity.JWKS{URL: issuer.URL}}}})
	if err != nil {
		t.Fatal(err)
	}
	v.Start()
	defer stop(t, v.Stop)
	<-requested
	var log logtest.Log
	r := start(t, fixtureOptions{verifier: v, opts: authcallout.Options{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))}})
	token := jwktest.New(t, jwk.ES256, "a").Sign(t, fmt.Sprintf(`{"iss":"id","sub":"alice","exp":%d}`, time.Now().Add(time.Hour).Unix()), nil)
	_, err = r.service.Decide(t.Context(), session.Login{Token: token}, session.AccessRequest{})
	var denial *session.Denial
	if !errors.As(err, &denial) || denial.Final {
		t.Errorf("got %v, want a retryable denial", err)
	}
	// If the worker had waited, the log would report a failed key set fetch instead.
	if reason := "the token's key is not in the cached key set of its issuer"; log.Count(reason) != 1 {
		t.Errorf("the log does not say %q:\n%s", reason, log.String())
	}
}
