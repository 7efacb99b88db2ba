//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/status"
)

// jobDirector steers the workers in queue/scenario.*. They all do the same job: write "a", do the
// step "s", commit, write "b" and "c", and return "ok". The step writes "x" and "y". On the way, they
// report these points:
//
//	delivered         before the job call; the reply is the run's timeout
//	approval, begin   before the step
//	step              inside the step, between "x" and "y"
//	commit            inside the function of commit
//	committed         between "b" and "c"
//	returned, raised  after the job call; ending a chain for a cancel counts as returned
//	successor         in the next task of a chain or flow; wrong-successor if the job is not completed
//
// Inside the work, the reply is empty or an action: ask (and release), crash, postpone, or stop
// (wait for the signal to stop, and raise it). The director parks a worker by delaying the reply.
type jobDirector struct {
	url  string   // a worker appends /WORKER/JOB/POINT/ATTEMPT
	jobs sync.Map // of *directedJob, by id
}

func startJobDirector(t *testing.T) *jobDirector {
	d, mux := &jobDirector{}, http.NewServeMux()
	mux.HandleFunc("/{worker}/{job}/{point}/{attempt}", func(w http.ResponseWriter, r *http.Request) {
		worker, _ := strconv.Atoi(r.PathValue("worker"))
		attempt, _ := strconv.Atoi(r.PathValue("attempt"))
		visit := jobVisit{worker, r.PathValue("point"), status.Attempt(attempt)}
		_, _ = io.WriteString(w, d.job(r.PathValue("job")).reach(r.Context().Done(), visit))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	d.url = server.URL
	return d
}

func (d *jobDirector) urlFor(worker int) string { return fmt.Sprint(d.url, "/", worker) }

func (d *jobDirector) job(id string) *directedJob {
	j, _ := d.jobs.Load(id)
	return j.(*directedJob)
}

// add directs a job, whose workers will be parked at a point.
func (d *jobDirector) add(id, parkAt, timeout string, asks bool) *directedJob {
	j := &directedJob{id: id, asks: asks, timeout: timeout, gates: map[string]*jobGate{}}
	j.park(parkAt)
	d.jobs.Store(id, j)
	return j
}

type jobVisit struct {
	worker  int
	point   string
	attempt status.Attempt
}

type jobGate struct {
	opened chan struct{}
	action string // for the next visit of the worker
	worker int
}

type directedJob struct {
	id     string
	asks   bool
	writes atomic.Int32 // see countWrite

	mu      sync.Mutex // guards the fields below, and the gates' actions
	timeout string
	gates   map[string]*jobGate // by point
	visits  []jobVisit
}

func (j *directedJob) reach(gone <-chan struct{}, v jobVisit) (reply string) {
	j.mu.Lock()
	j.visits = append(j.visits, v)
	gate, timeout := j.gates[v.point], j.timeout
	j.mu.Unlock()
	switch {
	case v.point == "delivered":
		return timeout
	case v.point == "approval" && j.asks:
		return "ask"
	case gate == nil:
		return ""
	}
	select {
	case <-gate.opened:
	case <-gone:
		return ""
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if gate.worker == v.worker {
		reply, gate.action = gate.action, ""
	}
	return reply
}

// park makes workers wait at a point. Those that are waiting there already go on.
func (j *directedJob) park(point string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if earlier := j.gates[point]; earlier != nil {
		close(earlier.opened)
	}
	j.gates[point] = &jobGate{opened: make(chan struct{})}
}

// proceed lets all workers pass a point, one of them with an action.
func (j *directedJob) proceed(point string, worker int, action string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	gate := j.gates[point]
	gate.worker, gate.action = worker, action
	close(gate.opened)
}

func (j *directedJob) setTimeout(timeout string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.timeout = timeout
}

func (j *directedJob) history() []jobVisit {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.visits)
}

// anyWorker stands for all workers, whose numbers begin with 1.
const anyWorker = 0

func (j *directedJob) visitsOf(worker int, point string) []jobVisit {
	return slices.DeleteFunc(j.history(), func(v jobVisit) bool { return v.point != point || worker != anyWorker && v.worker != worker })
}

func (j *directedJob) count(worker int, point string) int { return len(j.visitsOf(worker, point)) }

// isInCall reports whether a worker is inside the job call.
func (j *directedJob) isInCall(worker int) bool {
	left := j.count(worker, "returned") + j.count(worker, "raised")
	return j.count(worker, "delivered") > left
}
