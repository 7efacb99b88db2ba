//go:build e2e

package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var jobSeed = flag.Uint64("job-seed", 1, "seed of TestJobScenario")

// Only attempts that are meant to time out get the short timeout, so a slow machine adds no faults.
const shortJobTimeout, longJobTimeout = "3s", "1h"

// jobFault is what happens to all jobs of a round while they are parked.
type jobFault struct {
	name, timeout string
	inject        func(*jobScenario, []*scenarioJob)
	redelivers    bool
}

var jobFaults = []jobFault{
	{"none", longJobTimeout, (*jobScenario).carryOn, false},
	{"stall", shortJobTimeout, (*jobScenario).stallWorker, false},
	{"takeover", shortJobTimeout, (*jobScenario).replaceStalledWorker, true},
	{"worker-kill", shortJobTimeout, (*jobScenario).killWorkers, true},
	{"server-kill", longJobTimeout, (*jobScenario).killServer, false},
	{"full-disk", longJobTimeout, (*jobScenario).fillDisk, false},
	{"lost-replies", longJobTimeout, (*jobScenario).loseReplies, false},
}

// jobMishaps happen to single jobs. A cancel comes before the round's fault, and a late one during it.
var jobMishaps = []string{"approval", "cancel", "late-cancel", "crash", "postpone", "duplicate"}

type scenarioJob struct {
	*directedJob
	fault         jobFault
	mishap, point string
	early         bool // it proceeds before the fault is over
	stops         bool // it waits for its cancel's signal, instead of running into the commit
	cancelled     bool
	lostCommits   int // by workers that were then killed or replaced
}

func (j *scenarioJob) isPastNoReturn() bool { return strings.HasPrefix(j.point, "commit") }
func (j *scenarioJob) raises() bool         { return j.mishap == "crash" || j.mishap == "postpone" }

type jobScenario struct {
	t        *testing.T
	server   *shellRig
	flags    []string
	proxy    *requestProxy // between the workers and the server
	queue    jobQueue
	director *jobDirector
	random   *rand.Rand
	worker   *processGroup
	number   int // of worker
}

// TestJobScenario combines every fault with every mishap, once before the point of no return and
// once after it. The seed chooses the order, the exact points, and when each job goes on.
func TestJobScenario(t *testing.T) {
	t.Parallel() // mostly idle
	for name, startQueue := range scenarioQueues {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startJobScenario(t, startQueue)
			var all []*scenarioJob
			for _, i := range s.random.Perm(len(jobFaults)) {
				begin := time.Now()
				all = append(all, s.playRound(jobFaults[i])...)
				t.Logf("the round %s took %s", jobFaults[i].name, time.Since(begin).Round(time.Second))
			}
			for _, j := range all {
				s.checkOutcome(j)
				s.checkText(j)
				s.checkCommits(j)
				s.checkSuccessors(j)
			}
			s.server.wantRunReply(t, "", "GET runs?state=running,waiting", "", `"runs":[]`)
		})
	}
}

func startJobScenario(t *testing.T, startQueue func(*testing.T, *statuswire) jobQueue) *jobScenario {
	s := &jobScenario{t: t, director: startJobDirector(t), random: rand.New(rand.NewPCG(*jobSeed, 0))}
	s.flags = withFreeListeners(t, []string{"--http", freeAddress(t)})
	s.proxy = &requestProxy{onHTTP: s.director.countWrite}
	s.server = newShellRig(t, s.flags...)
	s.proxy.server.Store(s.server.statuswire) // it keeps its address in a restart
	s.queue = startQueue(t, &statuswire{DataDir: s.server.DataDir, HTTP: s.proxy.listenHTTP(t)})
	s.startWorker()
	return s
}

func (s *jobScenario) startWorker() {
	s.number++
	s.worker = s.queue.startWorker(s.t, s.director.urlFor(s.number))
}

func (s *jobScenario) queueJob(fault jobFault, mishap string, points ...string) *scenarioJob {
	j := &scenarioJob{fault: fault, mishap: mishap, point: points[s.random.IntN(len(points))]}
	j.early, j.stops = s.random.IntN(2) == 0 && mishap != "late-cancel", s.random.IntN(2) == 0
	j.directedJob = s.director.add(fault.name+"_"+mishap+"_"+j.point, j.point, fault.timeout, mishap == "approval")
	s.server.wantRunReply(s.t, "", "PUT runs/"+j.id, `{"queued":true}`, `"queued":true`)
	return j
}

func (s *jobScenario) playRound(fault jobFault) (jobs []*scenarioJob) {
	for _, mishap := range jobMishaps {
		if fault.name == "stall" && mishap == "duplicate" {
			mishap = "none" // the duplicate would make it a takeover
		}
		jobs = append(jobs, s.queueJob(fault, mishap, "begin", "step"), s.queueJob(fault, mishap, "commit", "committed"))
	}
	s.random.Shuffle(len(jobs), func(a, b int) { jobs[a], jobs[b] = jobs[b], jobs[a] })
	all := append(slices.Clip(jobs), s.queueJob(fault, "queued-cancel", "begin"))
	s.cancel(withMishap(all, "queued-cancel"))
	s.enqueue(all)
	s.approve(withMishap(jobs, "approval"))
	s.awaitParked(jobs)
	s.deliverTwice(withMishap(jobs, "duplicate"))
	s.cancel(withMishap(jobs, "cancel"))

	fault.inject(s, jobs)

	s.await(all, "is finished", func(j *scenarioJob) bool {
		return j.count(anyWorker, "returned") > 0 && !j.isInCall(s.number) && s.run(j.id).State.Ended()
	})
	s.awaitEmptyQueue()
	return all
}

func withMishap(jobs []*scenarioJob, mishap string) []*scenarioJob {
	return slices.DeleteFunc(slices.Clone(jobs), func(j *scenarioJob) bool { return j.mishap != mishap })
}

func (s *jobScenario) enqueue(jobs []*scenarioJob) {
	var ids []string
	for _, j := range jobs {
		ids = append(ids, j.id)
	}
	s.queue.do(s.t, "enqueue", ids...)
}

func (s *jobScenario) approve(jobs []*scenarioJob) {
	s.await(jobs, "waits without a worker", func(j *scenarioJob) bool {
		run := s.run(j.id)
		hasLeft := j.count(s.number, "returned") == 1
		if s.queue.hasSuccessors {
			hasLeft = j.count(s.number, "raised") > 1 // the second delivery must not make an attempt
		}
		return run.Queued && run.State == status.RunWaiting && hasLeft
	})
	for _, j := range jobs {
		s.server.wantRunReply(s.t, s.server.alice, "POST runs/"+j.id+"/questions/go/answer", `{"value":"yes"}`, `"answered"`)
	}
	if !s.queue.hasSuccessors {
		s.enqueue(jobs)
	}
}

func (s *jobScenario) deliverTwice(jobs []*scenarioJob) {
	s.enqueue(jobs)
	s.await(jobs, "has postponed its second delivery", func(j *scenarioJob) bool {
		// On a slow machine, the second one may find a timeout, or begin before the server's reply.
		return j.count(s.number, "raised") > 0 || j.count(s.number, "begin") > 1
	})
}

// cancel checks that the server accepts a cancel if and only if the job is before its point of no return.
func (s *jobScenario) cancel(jobs []*scenarioJob) {
	for _, j := range jobs {
		var reply string
		testkit.Eventually(s.t, "the server decides on the cancel", func() bool {
			reply = s.server.start(s.t, userCall+"user "+j.id+"/cancel").wait(s.t, 0).out.String()
			return !strings.Contains(reply, `"code":503`)
		})
		j.cancelled = strings.Contains(reply, `"cancel_requested":true`)
		if j.cancelled == j.isPastNoReturn() || !j.cancelled && !strings.Contains(reply, "run_not_cancelable") {
			s.t.Fatalf("the cancel got %s%s", reply, s.describe(j))
		}
	}
}

// proceed lets the early jobs go on, or the others.
func (s *jobScenario) proceed(jobs []*scenarioJob, early bool) {
	for _, j := range jobs {
		switch {
		case j.early != early:
		case j.raises():
			j.proceed(j.point, s.number, j.mishap)
		case j.cancelled && j.stops:
			j.proceed(j.point, s.number, "stop")
		default:
			j.proceed(j.point, s.number, "")
		}
	}
}

func (s *jobScenario) carryOn(jobs []*scenarioJob) {
	s.proceed(jobs, true)
	s.cancel(withMishap(jobs, "late-cancel"))
	s.proceed(jobs, false)
}

// silenceWorker signals all processes of the worker, and waits until the server has noticed.
func (s *jobScenario) silenceWorker(jobs []*scenarioJob, signal syscall.Signal) {
	s.worker.signal(s.t, signal)
	s.await(jobs, "has timed out", func(j *scenarioJob) bool {
		j.setTimeout(longJobTimeout)
		state := s.run(j.id).State
		return state == status.RunTimedOut || j.cancelled && state == status.RunCancelled
	})
	s.cancel(withMishap(jobs, "late-cancel"))
}

func (s *jobScenario) stallWorker(jobs []*scenarioJob) {
	s.silenceWorker(jobs, syscall.SIGSTOP)
	s.proceed(jobs, true)
	s.worker.signal(s.t, syscall.SIGCONT)
	s.await(jobs, "is running again", func(j *scenarioJob) bool {
		return j.early || j.cancelled || s.run(j.id).State == status.RunRunning
	})
	s.proceed(jobs, false)
}

// redeliver has the queue give the jobs to a new worker, and lets the early ones finish.
func (s *jobScenario) redeliver(jobs []*scenarioJob) {
	for _, j := range jobs {
		if j.isPastNoReturn() {
			j.lostCommits = j.count(s.number, "commit")
		}
	}
	s.queue.expireLeases()
	s.startWorker()
	s.awaitParked(jobs)
	s.proceed(jobs, true)
	s.await(jobs, "is completed", func(j *scenarioJob) bool {
		return !j.early || j.cancelled || s.run(j.id).State == status.RunCompleted
	})
}

func (s *jobScenario) killWorkers(jobs []*scenarioJob) {
	s.silenceWorker(jobs, syscall.SIGKILL)
	s.redeliver(jobs)
	s.proceed(jobs, false)
}

// replaceStalledWorker wakes a worker whose jobs another one has finished, or is in the middle of.
func (s *jobScenario) replaceStalledWorker(jobs []*scenarioJob) {
	stalled, number := s.worker, s.number
	s.silenceWorker(jobs, syscall.SIGSTOP)
	for _, j := range jobs {
		j.park(j.point)
	}
	s.redeliver(jobs)
	stalled.signal(s.t, syscall.SIGCONT)
	s.await(jobs, "was left by the replaced worker", func(j *scenarioJob) bool { return !j.isInCall(number) })
	for _, j := range jobs {
		if !j.early && !j.cancelled && !j.asks && j.count(number, "returned") > 0 {
			s.t.Errorf("the replaced worker has told the queue that the job is done: %s", s.describe(j))
		}
	}
	s.proceed(jobs, false)
	s.await(jobs, "has ended", func(j *scenarioJob) bool { return s.run(j.id).State.Ended() })
	s.awaitEmptyQueue()
	stalled.stop(s.t)
}

func (s *jobScenario) killServer(jobs []*scenarioJob) {
	s.server.Kill()
	if state := s.server.cmd.ProcessState; state.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		s.t.Fatalf("the server has ended with %s", state)
	}
	s.proceed(jobs, true)
	s.server.statuswire = startStatuswireIn(s.t, s.server.DataDir, s.flags...)
	s.cancel(withMishap(jobs, "late-cancel"))
	s.proceed(jobs, false)
}

func (s *jobScenario) checkOutcome(j *scenarioJob) {
	run, step := s.run(j.id), s.run(j.id+".s")
	attempts := status.Attempt(1)
	for _, again := range []bool{j.asks, j.raises(), j.fault.redelivers} {
		if again {
			attempts++
		}
	}
	var problem string
	switch {
	case j.cancelled && run.State != status.RunCancelled:
		problem = "the cancel was accepted, but the run is not cancelled"
	case j.cancelled:
		return
	case run.State != status.RunCompleted || step.State != status.RunCompleted:
		problem = "the queue has finished the job, but the run or its step is not completed"
	case string(run.Result) != `"ok"` || run.Error != nil:
		problem = "the result or error is wrong"
	case run.Attempt < attempts:
		problem = "a fault did not happen"
	case run.Attempt > attempts && !(j.mishap == "duplicate" && j.fault.timeout == shortJobTimeout):
		problem = "the work was repeated without a reason"
	default:
		return
	}
	s.t.Errorf("%s: %s", problem, s.describe(j))
}

// checkText includes the completed step of a cancelled job.
func (s *jobScenario) checkText(j *scenarioJob) {
	for id, want := range map[string]string{j.id: "abc", j.id + ".s": "xy"} {
		if run := s.run(id); run.State == status.RunCompleted && run.Parts["answer"] != want {
			s.t.Errorf("%s is completed with %q, want %q: %s", id, run.Parts["answer"], want, s.describe(j))
		}
	}
}

// checkCommits allows a repeat only for each fault after the point of no return.
func (s *jobScenario) checkCommits(j *scenarioJob) {
	commits, want := j.visitsOf(anyWorker, "commit"), 1+j.lostCommits
	switch {
	case j.cancelled:
		want = 0
	case j.isPastNoReturn() && j.raises():
		want++
	}
	if len(commits) != want || want > 0 && commits[want-1].attempt != s.run(j.id).Attempt {
		s.t.Errorf("want %d commits, the last by the last attempt: %s", want, s.describe(j))
	}
}

func (s *jobScenario) checkSuccessors(j *scenarioJob) {
	hasFollowed := j.count(anyWorker, "successor") > 0
	mustFollow := s.queue.hasSuccessors && !j.cancelled
	if hasFollowed != mustFollow || j.count(anyWorker, "wrong-successor") > 0 {
		s.t.Errorf("a successor must run if and only if its job is completed: %s", s.describe(j))
	}
}

// awaitParked waits until the current worker holds each job at its point, or has skipped it.
func (s *jobScenario) awaitParked(jobs []*scenarioJob) {
	s.t.Helper()
	s.await(jobs, "is parked", func(j *scenarioJob) bool {
		if j.cancelled {
			return j.count(s.number, "delivered") > 0
		}
		run := s.run(j.id)
		return j.count(s.number, j.point) > 0 && run.State == status.RunRunning && !run.Queued
	})
}

func (s *jobScenario) await(jobs []*scenarioJob, what string, condition func(*scenarioJob) bool) {
	s.t.Helper()
	for _, j := range jobs {
		if !testkit.Poll(func() bool { return pauseUnless(condition(j)) }) {
			s.t.Fatalf("timed out waiting until the job %s: %s", what, s.describe(j))
		}
	}
}

func (s *jobScenario) awaitEmptyQueue() {
	s.t.Helper()
	testkit.Eventually(s.t, "the queue has finished all jobs", func() bool { return pauseUnless(s.queue.unfinished() == 0) })
}

// pauseUnless slows down polls that last seconds and start a request or a process each time.
func pauseUnless(done bool) bool {
	if !done {
		time.Sleep(200 * time.Millisecond)
	}
	return done
}

func (s *jobScenario) describe(j *scenarioJob) string {
	runs, _ := json.Marshal([]status.Run{s.run(j.id), s.run(j.id + ".s")}) // they were decoded from JSON
	return fmt.Sprintf("%s (-job-seed %d, early: %t)\nworker, point and attempt: %v\nrun and step: %s", j.id, *jobSeed, j.early, j.history(), runs)
}

func (s *jobScenario) run(id string) status.Run { return s.server.storedRun(s.t, id) }
