//go:build e2e

package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/queuetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// jobQueue is a real queue, and its program in queue/scenario.*.
type jobQueue struct {
	program, env []string
	// unfinished counts the jobs that the queue has yet to deliver, is working on, or has given up.
	unfinished func() int
	// expireLeases stands in for the hour after which the queue takes a worker's jobs back. The
	// queue's own recovery then delivers them to the next worker that starts.
	expireLeases func()
	// hasSuccessors means that another task follows each job.
	hasSuccessors bool
}

var scenarioQueues = map[string]func(*testing.T, *statuswire) jobQueue{
	"celery":       startCelery,
	"celery-chain": withSuccessors(startCelery),
	"bullmq":       startBullMQ,
	"bullmq-flow":  withSuccessors(startBullMQ),
	"river":        startRiver,
	"jetstream": func(t *testing.T, s *statuswire) jobQueue {
		// The first delivery, one after a lost worker, and one after a crash.
		return jetStreamQueue(t, s, queuetest.Start(t, jetstream.ConsumerConfig{AckWait: time.Hour, MaxDeliver: 3}))
	},
}

func withSuccessors(start func(*testing.T, *statuswire) jobQueue) func(*testing.T, *statuswire) jobQueue {
	return func(t *testing.T, s *statuswire) jobQueue {
		q := start(t, s)
		q.env = append(q.env, "SUCCESSORS=1")
		q.hasSuccessors = true
		return q
	}
}

// libraryEnv configures the three libraries for a server.
func libraryEnv(t testing.TB, s *statuswire) []string {
	token, err := keys.ReadToken(keys.Dir(s.DataDir), "service")
	testkit.Must(t, err)
	return append(os.Environ(), "STATUSWIRE_URL="+s.HTTP, "STATUSWIRE_TOKEN="+token, "PYTHONPATH=../../python/src")
}

func startCelery(t *testing.T, s *statuswire) jobQueue {
	const python = "../../.tools/python/bin/python"
	if _, err := os.Stat(python); err != nil {
		t.Fatal("Celery is not installed: run `make python-tools`")
	}
	url, eval := startRedis(t)
	return jobQueue{
		program: []string{python, "-B", "../queue/scenario.py"}, env: append(libraryEnv(t, s), "QUEUE_URL="+url),
		unfinished: func() int { return eval(`return call("llen", "celery") + call("hlen", "unacked")`) },
		expireLeases: func() {
			eval(`return call("zunionstore", "unacked_index", 1, "unacked_index", "weights", 0) + call("del", "unacked_mutex")`)
		},
	}
}

func startBullMQ(t *testing.T, s *statuswire) jobQueue {
	needClient(t)
	needNodeModules(t, "queue")
	url, eval := startRedis(t)
	return jobQueue{
		program: []string{"node", "../queue/scenario.mjs"}, env: append(libraryEnv(t, s), "QUEUE_URL="+url),
		unfinished: func() int {
			// A cancelled job of a flow has failed, and its parent waits for ever.
			return eval(`return call("get", "bull:jobs:id") - call("zcard", "bull:jobs:completed")
				- 2 * math.min(call("zcard", "bull:jobs:failed"), call("zcard", "bull:jobs:waiting-children"))`)
		},
		expireLeases: func() { eval(`return call("del", unpack(call("keys", "bull:jobs:*:lock")))`) },
	}
}

func buildGoWorker(t *testing.T) string {
	source, err := filepath.Abs("../queue/scenario.go")
	testkit.Must(t, err)
	return buildWithRiver(t, source)
}

func jetStreamQueue(t *testing.T, s *statuswire, q queuetest.Queue) jobQueue {
	nc := q.JetStream.Conn()
	return jobQueue{
		program: []string{buildGoWorker(t)}, env: append(libraryEnv(t, s), "QUEUE_URL="+nc.ConnectedUrl()),
		unfinished: q.Unfinished,
		expireLeases: func() {
			testkit.Eventually(t, "the lost worker's fetch has expired", func() bool { return q.Consumer().CachedInfo().NumWaiting == 0 })
			delivered := q.Consumer().CachedInfo().Delivered
			for sequence := range delivered.Stream { // JetStream ignores those that are acknowledged
				_, err := nc.Request(fmt.Sprintf("$JS.ACK.jobs.jobs.1.%d.%d.0.0", sequence+1, delivered.Consumer), []byte("-NAK"), testkit.WaitLimit)
				testkit.Must(t, err)
			}
		},
	}
}

func startRiver(t *testing.T, s *statuswire) jobQueue {
	q, _ := startRiverWithDatabase(t, s)
	return q
}

func startRiverWithDatabase(t *testing.T, s *statuswire) (jobQueue, *pgx.Conn) {
	pg := pgtest.Start(t)
	url, db := pg.Database(t, "river"), pg.Connect(t, "river")
	q := jobQueue{
		program: []string{buildGoWorker(t)}, env: append(libraryEnv(t, s), "QUEUE_URL="+url),
		unfinished: func() (n int) {
			testkit.Must(t, db.QueryRow(t.Context(), "select count(*) from river_job where state <> 'completed'").Scan(&n))
			return n
		},
		expireLeases: func() {
			// A suspended worker may hold locks.
			_, err := db.Exec(t.Context(), `select pg_terminate_backend(pid) from pg_stat_activity
					where datname = 'river' and xact_start is not null and pid <> pg_backend_pid();
				update river_job set attempted_at = now() - interval '1 day' where state = 'running';
				delete from river_leader`)
			testkit.Must(t, err)
		},
	}
	q.do(t, "migrate")
	return q, db
}

// startRedis also returns a function that runs a Lua script.
func startRedis(t *testing.T) (url string, eval func(script string) int) {
	address := freeAddress(t)
	host, port, _ := net.SplitHostPort(address)
	server := startProcessGroup(t, nil, "redis-server", "--bind", host, "--port", port, "--save", "", "--dir", t.TempDir())
	awaitPrinted(t, &server.output, "Ready to accept connections")
	return "redis://" + address, func(script string) int {
		out, _ := exec.Command("redis-cli", "-h", host, "-p", port, "eval", "local call = redis.call; "+script, "0").CombinedOutput()
		n, err := strconv.Atoi(strings.TrimSpace(string(out))) // fails with the text of any error
		testkit.Must(t, err)
		return n
	}
}

// do runs a command of the queue's program, such as enqueue.
func (q jobQueue) do(t *testing.T, command string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), q.program[0], slices.Concat(q.program[1:], []string{command}, args)...)
	cmd.Env = q.env
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

func (q jobQueue) startWorker(t *testing.T, director string) *processGroup {
	return startProcessGroup(t, append(slices.Clip(q.env), "DIRECTOR="+director), append(slices.Clip(q.program), "work")...)
}

// processGroup is a program with its children. It is killed when the test ends.
type processGroup struct {
	id     int
	output logtest.Log
	exited chan struct{}
}

func startProcessGroup(t *testing.T, env []string, args ...string) *processGroup {
	t.Helper()
	_, err := exec.LookPath(args[0])
	testkit.Must(t, err)
	g := &processGroup{exited: make(chan struct{})}
	cmd := exec.Command("setsid", args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, &g.output, &g.output
	testkit.Must(t, startChild(cmd, func(error) { close(g.exited) }))
	g.id = cmd.Process.Pid
	t.Cleanup(func() {
		if cmd.Process.Kill() == nil {
			_ = syscall.Kill(-g.id, syscall.SIGKILL) // fails if it has no children
		}
		<-g.exited
		if t.Failed() {
			t.Logf("output of %s:\n%s", args, &g.output)
		}
	})
	return g
}

func (g *processGroup) signal(t *testing.T, s syscall.Signal) {
	t.Helper()
	testkit.Must(t, syscall.Kill(-g.id, s))
}

func (g *processGroup) stop(t *testing.T) {
	t.Helper()
	testkit.Must(t, syscall.Kill(g.id, syscall.SIGTERM))
	select {
	case <-g.exited:
	case <-time.After(testkit.WaitLimit):
		t.Fatal("the worker has not stopped")
	}
}
