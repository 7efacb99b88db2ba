//go:build e2e

//test:tier check

package e2e

import (
	"cmp"
	"os"
	"os/exec"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

func TestPythonRequestsReadsEveryStream(t *testing.T) {
	t.Parallel()
	readStreamsWithRequests(t, startStatuswire(t))
}

func readStreamsWithRequests(t *testing.T, s *statuswire) {
	p := newHTTPPublisher(t, s, "python")
	s.run(t, "conversation", "add", "python", "--member", "pia")
	cmd := exec.CommandContext(t.Context(), cmp.Or(os.Getenv("STATUSWIRE_PYTHON"), "/usr/bin/python3"), "-B", "testdata/read_streams.py",
		s.HTTP, p.token, signedToken(t, s, jwt.MapClaims{"sub": "pia"}))
	cmd.Env = append(os.Environ(), "REQUESTS_CA_BUNDLE="+s.CA, "no_proxy=*")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
