package apiclient_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

func TestErrorsAreRecognizedByTheirFields(t *testing.T) {
	t.Parallel()
	reworded := strings.Replace(string(runop.StorageFullError("c", 1).Response()), "the storage for runs", "it", 1)
	for name, c := range map[string]struct {
		reply  string
		want   *status.Error
		isFull bool
		held   time.Duration
	}{
		"full storage": {reworded, status.ErrUnavailable, true, 0},
		"outage":       {string(status.ErrUnavailable.Response()), status.ErrUnavailable, false, 0},
		"held":         {`{"error":{"code":409,"err_code":20319,"description":"busy","retry_after":7}}`, status.ErrRunHeld, false, 7 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.want.Code)
				_, _ = fmt.Fprint(w, c.reply)
			}))
			defer server.Close()
			transport := apiclient.NewHTTP(func() (apiclient.Server, error) { return apiclient.Server{URL: server.URL}, nil })
			prepared, err := apiclient.Prepare("c", apiclient.Status{Message: status.Message{Category: "info", Text: "a"}})
			testkit.Must(t, err)
			_, err = transport.Publish(t.Context(), prepared)
			if !errors.Is(err, c.want) || apiclient.IsStorageFull(err) != c.isFull || apiclient.HeldFor(err) != c.held {
				t.Errorf("%v: full %t, held for %v", err, apiclient.IsStorageFull(err), apiclient.HeldFor(err))
			}
		})
	}
}
