//go:build integration

package broadcaster_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/testutil/runstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

func TestJobOutcomes(t *testing.T) {
	t.Parallel()
	server := startServer(app.Options{})
	t.Cleanup(server.stop)
	token := server.newToken("worker")
	for _, form := range []string{"HTTP", "NATS"} {
		var cases sync.WaitGroup // they mostly wait, so they do not each take a slot of -parallel
		for name, deliveries := range runstest.JobOutcomes(t) {
			cases.Go(func() {
				t.Run(form+"/"+name, func(t *testing.T) {
					var sent sentRequests
					s := scenario{t, server.app.Publisher(), form, server, waitContext(t)}
					if s.conversation() != "c1" {
						s.createConversation()
					}
					for _, row := range deliveries {
						d := delivery{scenario: s, row: row, sent: &sent}
						d.run(token)
						d.sendDuplicates()
					}
				})
			})
		}
		cases.Wait()
	}
}

func TestJobCompletesWhenRunStorageIsFull(t *testing.T) {
	var opts app.Options
	opts.Runs.StorageBytes = 1 << 20
	inEachForm(t, opts, map[string]func(scenario){"text": func(s scenario) {
		statuses := s.server.subscribe("status.c1.info")
		testkit.Must(s, s.job(func(_ context.Context, job *broadcaster.Job) (any, error) {
			return fmt.Fprint(job.Part("answer"), strings.Repeat("x", 2<<20))
		}))
		if notice := get(statuses.NextMsg(testkit.WaitLimit)); !strings.Contains(string(notice.Data), "incomplete") {
			s.Errorf("the notice is %s", notice.Data)
		}
		testkit.Eventually(s, "the run is completed", func() bool {
			runs, _, _ := s.server.operator.Runs(s.ctx, "c1", "completed", 1)
			return len(runs) == 1
		})
	}})
}

// A try whose reply was lost can be stored after a later one was rejected.
func TestRejectedTextThatMayBeStoredIsNotSentAgain(t *testing.T) {
	t.Parallel()
	server := startServer(app.Options{})
	t.Cleanup(server.stop)
	token := server.newToken("worker")
	for name, rejections := range map[string][]*status.Error{
		"storage":              {runop.StorageFullError("c1", 1)},
		"limit":                {status.ErrRunLimit},
		"limit after a rejoin": {status.ErrRunEnded, status.ErrRunLimit},
	} {
		t.Run(name, func(t *testing.T) {
			var firstBody []byte
			var reject proxyFault = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
				if !strings.HasSuffix(r.URL.Path, "/statuses") {
					return next.RoundTrip(r)
				}
				switch body := get(io.ReadAll(get(r.GetBody()))); {
				case firstBody == nil:
					firstBody = body
					return loseReplies(r, next)
				case bytes.Equal(body, firstBody):
					rejection := rejections[0]
					if len(rejections) > 1 {
						rejections = rejections[1:]
					}
					return errorResponse(rejection), nil
				}
				return next.RoundTrip(r)
			}
			transport := proxyTransport{http.DefaultTransport, new(atomic.Pointer[proxyFault])}
			transport.fault.Store(&reject)
			opts := broadcaster.PublisherOptions{Timeout: 3 * time.Second, AttemptTimeout: testkit.WaitLimit, HTTPClient: &http.Client{Transport: transport}}
			s := scenario{t, get(broadcaster.ConnectWith(server.app.Endpoints().HTTP, token, opts)), "Again", server, waitContext(t)}
			testkit.Must(t, s.job(func(_ context.Context, job *broadcaster.Job) (any, error) {
				return fmt.Fprint(job.Part("answer"), "Deploy.\n")
			}))
			s.wantPart(s.awaitState("job", status.RunCompleted), "answer", "Deploy.\n"+jobclaim.GapNotice)
		})
	}
}
