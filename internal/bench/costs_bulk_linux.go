package bench

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// neighbourRunInterval is the time between two runs of the conversation that does no bulk work.
const neighbourRunInterval = 10 * time.Millisecond

// besideNeighbour times bulk work, and the starts and deltas of another conversation meanwhile. A new
// run begins without waiting for the previous one, so a stall counts for every run that it delays.
func (r *costRow) besideNeighbour(ctx context.Context, s *statuswireServer, conversation int, work string, bulk func() error) error {
	var mu sync.Mutex // guards waits
	waits := map[string][]time.Duration{}
	timed := func(name string, request func(context.Context) error) error {
		startedAt := time.Now()
		err := untilAccepted(ctx, requestTimeout, request)
		mu.Lock()
		defer mu.Unlock()
		waits[name] = append(waits[name], time.Since(startedAt))
		return err
	}
	var neighbour errgroup.Group
	done := make(chan struct{})
	neighbour.Go(func() error {
		for more := true; more; more = pause.For(done, neighbourRunInterval) {
			run := fmt.Sprint("neighbour", time.Now().UnixNano())
			neighbour.Go(func() error {
				return cmp.Or(
					timed("start", func(ctx context.Context) error { return s.startRun(ctx, conversation, run) }),
					timed("delta", func(ctx context.Context) error { return s.appendToRun(ctx, conversation, run, 0, "Hello") }),
					timed("end", func(ctx context.Context) error {
						return s.requestOnRun(ctx, conversation, run, `"op":"end","state":"completed"`)
					}))
			})
		}
		return nil
	})
	startedAt := time.Now()
	err := bulk()
	elapsed := time.Since(startedAt)
	close(done)
	if elapsed > r.opts.Patience {
		r.addUnfinished(work, "until it is done")
	} else {
		r.addTime(work, "until it is done", elapsed)
	}
	neighbourErr := neighbour.Wait()
	value := fmt.Sprintf("%.0f ms; %.0f ms", millis(summarize(waits["start"]).p99), millis(summarize(waits["delta"]).p99))
	if neighbourErr != nil {
		value += ", and some failed"
	}
	r.costs = append(r.costs, Cost{work, "another conversation's start; delta (p99)", r.server, value})
	return err
}

// bulk cancels jobs with many queued steps, all at once, and then deletes one of them.
func (r *costRow) bulk(ctx context.Context) error {
	s, err := r.startWithConversations(ctx, longQueues, 2)
	if err != nil {
		return err
	}
	defer s.kill()
	userToken, err := s.token(userName(0))
	adminToken, keyErr := keys.ReadToken(keys.Dir(s.dir), "operator")
	if err := cmp.Or(err, keyErr, s.queueJobs(ctx)); err != nil {
		return err
	}
	jobPath := "/conversations/" + conversationOf(0) + "/runs/job"
	err = r.besideNeighbour(ctx, s, 1, fmt.Sprintf("%d jobs of %d steps are cancelled", queues.jobs, queues.steps), func() error {
		err := loadtest.ForEach(ctx, queues.jobs, queues.jobs, func(ctx context.Context, job int) error {
			return untilAvailable(ctx, http.MethodPost, fmt.Sprint(s.endpoints.HTTP, "/v1", jobPath, job, "/cancel"), userToken)
		})
		return cmp.Or(err, r.awaitNoOpenRuns(ctx, s, 1))
	})
	if err != nil {
		return err
	}
	return r.besideNeighbour(ctx, s, 1, fmt.Sprintf("a job of %d steps is deleted", queues.steps), func() error {
		return untilAvailable(ctx, http.MethodDelete, s.endpoints.Admin+"/v1/admin"+jobPath+"0", adminToken)
	})
}

// untilAvailable repeats an HTTP request while it gets 503.
func untilAvailable(ctx context.Context, method, url, token string) error {
	return untilAccepted(ctx, requestTimeout, func(ctx context.Context) error {
		_, err := fetch(ctx, method, url, bearer(token), nil)
		if err != nil && strings.Contains(err.Error(), `"code":503`) {
			return status.ErrUnavailable
		}
		return err
	})
}

// queueJobs queues the jobs of the first conversation, with their steps.
func (s *statuswireServer) queueJobs(ctx context.Context) (err error) {
	for job := 0; job < queues.jobs && err == nil; job++ {
		parent := fmt.Sprint("job", job)
		err = cmp.Or(s.requestOnRun(ctx, 0, parent, `"op":"start","queued":true`),
			loadtest.ForEach(ctx, queues.steps, setUpWorkers, func(ctx context.Context, step int) error {
				return s.requestOnRun(ctx, 0, fmt.Sprint(parent, "-", step), fmt.Sprintf(`"op":"start","queued":true,"parent":%q`, parent))
			}))
	}
	return err
}
