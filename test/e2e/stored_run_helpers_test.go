//go:build e2e

package e2e

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// storedRun returns a run of c1, or the zero value if there is none.
func (s *statuswire) storedRun(t *testing.T, id string) (run status.Run) {
	t.Helper()
	token, err := keys.ReadToken(keys.Dir(s.DataDir), "service")
	testkit.Must(t, err)
	testkit.Eventually(t, "run "+id+" can be read", func() bool {
		code, body := s.get(t, "/v1/conversations/c1/runs/"+id, token)
		return code == http.StatusNotFound || code == http.StatusOK && json.Unmarshal([]byte(body), &run) == nil
	})
	return run
}
