package adminhttp

import (
	"compress/gzip"
	"io"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestCPUProfileOutlastsServerTimeouts(t *testing.T) {
	server := httptest.NewUnstartedServer(httpapi.Handler(func(r *httpapi.Request) error {
		return (&call{r: r, query: httpapi.Query{"seconds": "1"}}).sendProfile(r.Context(), "profile")
	}))
	server.Config.ReadHeaderTimeout = testkit.WaitLimit
	server.Config.ReadTimeout, server.Config.WriteTimeout = 100*time.Millisecond, 100*time.Millisecond
	server.Start()
	defer server.Close()
	reply, err := server.Client().Get(server.URL)
	testkit.Must(t, err)
	defer reply.Body.Close()
	profile, err := gzip.NewReader(reply.Body)
	testkit.Must(t, err)
	_, err = io.Copy(io.Discard, profile)
	testkit.Must(t, err)
}
