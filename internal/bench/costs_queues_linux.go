package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/status"
)

const (
	// longQueues lets a release without the setting runs.queued hold a queue.
	longQueues = "runs { open: 10000 }\n"
	// runsPerQueue is the default of runs.queued.
	runsPerQueue = 10_000
)

// queueWork holds the sizes of the rows about queues.
type queueWork struct {
	overdue               int           // runs that time out together
	overdueAfter          time.Duration // from the first start; all starts must fit in it
	jobs, steps           int           // jobs that are cancelled together, and the steps of each
	shortQueue, longQueue int
	timedJobs             int // run beside each of those queues
	idle                  int
	idleFor               time.Duration // the duplicate window of STATUS, and the interval of Go's forced collections
}

var queues = queueWork{
	overdue: 50_000, overdueAfter: time.Minute, jobs: 10, steps: 1000, shortQueue: 800, longQueue: 8000, timedJobs: 1000,
	idle: 100_000, idleFor: 2 * time.Minute,
}

// queuesFor returns how many conversations hold a number of queued runs.
func queuesFor(runs int) int { return (runs + runsPerQueue - 1) / runsPerQueue }

// enqueue queues the runs with the numbers [from, to), and fills one conversation after the other.
func (s *statuswireServer) enqueue(ctx context.Context, from, to int, timeout func() time.Duration) error {
	return loadtest.ForEach(ctx, to-from, setUpWorkers, func(ctx context.Context, i int) error {
		return untilAccepted(ctx, requestTimeout, func(ctx context.Context) error {
			fields := fmt.Sprintf(`"op":"start","queued":true,"title":"Import","queue_timeout":"%dms"`, timeout().Milliseconds())
			return s.requestOnRun(ctx, (from+i)/runsPerQueue, fmt.Sprint("queued", from+i), fields)
		})
	})
}

func oneDay() time.Duration { return 24 * time.Hour }

// awaitNoOpenRuns returns when the first conversations have no open run, or after the row's patience.
func (r *costRow) awaitNoOpenRuns(ctx context.Context, s *statuswireServer, conversations int) error {
	end := time.Now().Add(r.opts.Patience)
	for c := 0; c < conversations && time.Now().Before(end); {
		subject := status.Subject(status.ConversationID(conversationOf(c)), status.RunRequests)
		reply, err := requestReply(ctx, s.nc, subject, []byte(`{"op":"list","state":"running","limit":1}`))
		if err == nil && bytes.Contains(reply, []byte(`"runs":[]`)) {
			c++
		} else if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// timeouts lets many queued runs time out at the same moment.
func (r *costRow) timeouts(ctx context.Context) error {
	n := queuesFor(queues.overdue)
	s, err := r.startWithConversations(ctx, longQueues, n+1)
	if err != nil {
		return err
	}
	defer s.kill()
	deadline := time.Now().Add(queues.overdueAfter)
	if err := s.enqueue(ctx, 0, queues.overdue, func() time.Duration { return time.Until(deadline) }); err != nil {
		return fmt.Errorf("queue the runs before their timeout: %w", err)
	}
	if err := sleep(ctx, time.Until(deadline)); err != nil {
		return err
	}
	work := fmt.Sprint(queues.overdue, " queued runs time out")
	peak, err := s.child.peakRSS(func() error {
		return r.besideNeighbour(ctx, s, n, work, func() error { return r.awaitNoOpenRuns(ctx, s, n) })
	})
	r.costs = append(r.costs, Cost{work, "peak memory", r.server, fmt.Sprint(peak>>20, " MiB")})
	return err
}

// queueInbox compares the CPU time of a job beside a short and a long queue, while its user's inbox is open.
func (r *costRow) queueInbox(ctx context.Context) error {
	s, err := r.startWithConversations(ctx, longQueues, 1)
	if err != nil {
		return err
	}
	defer s.kill()
	var costs []time.Duration
	queued := 0
	for _, length := range []int{queues.shortQueue, queues.longQueue} {
		if err := s.enqueue(ctx, queued, length, oneDay); err != nil {
			return err
		}
		queued = length
		used, err := s.runJobsWithInbox(ctx, fmt.Sprint("beside", length, "-"))
		if err != nil {
			return err
		}
		costs = append(costs, used.cpu/time.Duration(queues.timedJobs))
	}
	value := fmt.Sprintf("%.2f x (%.2f ms, %.2f ms)", float64(costs[1])/float64(costs[0]), millis(costs[1]), millis(costs[0]))
	figure := fmt.Sprintf("CPU of a job beside %d queued runs, and beside %d", queues.longQueue, queues.shortQueue)
	r.costs = append(r.costs, Cost{"an open inbox", figure, r.server, value})
	return nil
}

func (s *statuswireServer) runJobsWithInbox(ctx context.Context, prefix string) (usage, error) {
	feed, err := s.openFeed(ctx, userName(0), 1)
	if err != nil {
		return usage{}, err
	}
	defer feed.Close()
	go io.Copy(io.Discard, feed) // ends when the feed is closed
	return s.child.measure(func() (err error) {
		for i := 0; i < queues.timedJobs && err == nil; i++ {
			run := fmt.Sprint(prefix, i)
			err = cmp.Or(s.requestOnRun(ctx, 0, run, `"op":"start","queued":true`), s.startRun(ctx, 0, run),
				s.appendToRun(ctx, 0, run, 0, "Done."), s.requestOnRun(ctx, 0, run, `"op":"end","state":"completed"`))
		}
		return err
	})
}

// idleQueues measures the server while many runs wait for a worker, once it has forgotten the ids of
// their events.
func (r *costRow) idleQueues(ctx context.Context) error {
	s, err := r.startWithConversations(ctx, longQueues, queuesFor(queues.idle))
	if err != nil {
		return err
	}
	defer s.kill()
	if err := cmp.Or(s.enqueue(ctx, 0, queues.idle, oneDay), sleep(ctx, queues.idleFor)); err != nil {
		return err
	}
	used, err := s.child.measure(func() error { return sleep(ctx, queues.idleFor) })
	r.costs = append(r.costs, Cost{fmt.Sprint(queues.idle, " idle queued runs"), "CPU", r.server, fmt.Sprintf("%.1f %% of a core", 100*used.cores())})
	return err
}

// kill ends a server whose data is not needed, without waiting for a graceful stop.
func (s *statuswireServer) kill() { _ = s.child.cmd.Process.Kill() }
