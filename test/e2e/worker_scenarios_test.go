//go:build e2e

package e2e

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// TestWorkerScenarios runs every scenario with every library for workers.
func TestWorkerScenarios(t *testing.T) {
	t.Parallel()
	service, user := startWorkerServer(t)
	for library, startDriver := range workerLibraries {
		t.Run(library, func(t *testing.T) {
			driver := startDriver(t)
			// Scenarios mostly wait for retries, so they do not each take a slot of -parallel.
			var scenarios sync.WaitGroup
			for name, scenario := range workerScenarios {
				scenarios.Go(func() {
					t.Run(name, func(t *testing.T) {
						s := &workerScenario{t: t, service: service, user: user, driver: driver}
						s.useServer(service.s)
						scenario(s)
					})
				})
			}
			scenarios.Wait()
		})
	}
}

var workerScenarios = map[string]func(*workerScenario){
	"text arrives without a flush": func(s *workerScenario) {
		w := s.started(0).stream()
		w.send("write", strings.Repeat("😀\x01", 20_000)).wantValue("").stream() // more than a status holds
		testkit.Eventually(s.t, "the text is stored", func() bool { return len(s.stored().Parts["answer"]) >= len(w.text) })
		w.complete()
	},
	"server killed in mid-stream": func(s *workerScenario) {
		s.service, s.user = startWorkerServer(s.t)
		s.useServer(s.service.s)
		w := s.started(1).stream().do("flush")
		// The delta is stored but not acknowledged, so the restarted server must recognize its retry.
		kill := s.inject(&requestFault{op: "delta", onLoss: func() { s.proxy.server.Swap(nil).Kill() }})
		w.stream()
		testkit.Eventually(s.t, "the worker finds the server down", func() bool { return kill.injected.Load() > 0 && s.proxy.unreachable.Load() > 0 })
		w.stream()
		s.useServer(startStatuswireIn(s.t, s.service.s.DataDir))
		w.complete()
	},

	"lost reply to the start":  losesReplyTo("start"),
	"lost reply to a delta":    losesReplyTo("delta"),
	"lost reply to a question": losesReplyTo("ask"),
	"lost reply to the end":    losesReplyTo("end"),
	"lost reply to the start of the next attempt": func(s *workerScenario) {
		s.started(1).stream().send("fail", "").wantError("job_failed")
		s.inject(&requestFault{op: "start"})
		w := s.start(workerCommand{Attempt: status.NextAttempt}).wantValue("2").stream().do("end")
		s.wantRun(status.RunCompleted, 2, w.text)
	},

	"429": rejectsEachRequestOnce(status.ErrLimited),
	"503": rejectsEachRequestOnce(status.ErrUnavailable),

	"cancel during work": func(s *workerScenario) {
		outage := s.inject(&requestFault{op: "delta", rejection: status.ErrUnavailable, repeats: true})
		w := s.started(1).stream().send("wait", "")
		testkit.Eventually(s.t, "the text is held up", func() bool { return outage.injected.Load() > 0 })
		s.cancel()
		outage.lifted.Store(true)
		w.wantError("cancelled")
		s.start(workerCommand{Attempt: 2}).wantError("done")
		s.wantRun(status.RunCancelled, 1, w.text)
	},
	"cancel during a question": func(s *workerScenario) {
		w := s.started(0).stream().ask()
		s.cancel()
		w.wantError("cancelled")
		s.wantRun(status.RunCancelled, 1, w.text)
	},
	"error after a cancel is kept": func(s *workerScenario) {
		w := s.started(1).stream().do("cleanup")
		s.cancel()
		w.wantError("job_failed")
		if run := s.wantRun(status.RunCancelled, 1, w.text); !strings.Contains(string(run.Error), "job_failed") {
			s.t.Errorf("the error is %s", run.Error)
		}
	},
	"work finishes before it learns of a cancel": func(s *workerScenario) {
		w := s.startedUninformed()
		s.cancel()
		w.do("end")
		s.wantRun(status.RunCompleted, 1, w.text)
	},
	"cancel before the point of no return": func(s *workerScenario) {
		w := s.startedUninformed()
		s.cancel()
		w.send("commit", "").wantError("cancelled")
		s.wantRun(status.RunCancelled, 1, w.text)
	},
	"lost reply to the point of no return": func(s *workerScenario) {
		s.inject(&requestFault{op: "update"})
		w := s.started(1).stream().do("commit")
		if code, reply, _ := s.user.runRetried(s.t.Context(), "POST", s.runPath()+"/cancel", ""); code != http.StatusConflict {
			s.t.Errorf("a later cancel gets %d %s", code, reply)
		}
		w.do("end")
		s.wantRun(status.RunCompleted, 1, w.text)
	},
	"cancel after a committed attempt has failed": func(s *workerScenario) {
		s.started(1).do("commit").send("fail", "").wantError("job_failed")
		w := s.started(2).send("wait", "")
		s.cancel()
		w.wantError("cancelled")
		s.wantRun(status.RunFailed, 2, "")
	},
	"cancel after a release": func(s *workerScenario) {
		s.service.mustRun(s.t, "PUT", s.runPath(), `{"queued":true}`)
		s.inject(&requestFault{op: "release"})
		w := s.start(workerCommand{Attempt: status.NextAttempt}).wantValue("1").stream().do("release")
		s.cancel()
		s.wantRun(status.RunCancelled, 1, w.text)
		s.start(workerCommand{Attempt: status.NextAttempt}).wantError("done")
	},
	"helper releases nothing": func(s *workerScenario) {
		w := s.started(1)
		s.started(0).do("release")
		if s.stored().Queued {
			s.t.Error("the run is queued while its worker holds it")
		}
		w.complete()
	},
	"released run keeps its timeout": func(s *workerScenario) {
		s.start(workerCommand{Attempt: 1, Timeout: "3s"}).wantValue("1").do("release")
		testkit.Eventually(s.t, "the run times out", func() bool { return s.stored().State == status.RunTimedOut })
	},

	"retry starts over": func(s *workerScenario) {
		first := s.started(1).stream().stream()
		first.send("fail", "").wantError("job_failed")
		s.wantRun(status.RunFailed, 1, first.text)
		second := s.started(2).stream().do("end")
		s.start(workerCommand{Attempt: 3}).wantError("done")
		s.wantRun(status.RunCompleted, 2, second.text)
	},
	"retry resumes": func(s *workerScenario) {
		first := s.started(1).stream().stream()
		first.send("fail", "").wantError("job_failed")
		second := s.start(workerCommand{Attempt: 2, Resume: true}).wantValue("2").stream().do("end")
		s.wantRun(status.RunCompleted, 2, first.text+second.text)
	},
	"retry learns whether it has resumed": func(s *workerScenario) {
		s.start(workerCommand{Attempt: 2, Resume: true}).wantValue("2").send("resumed", "").wantValue("false")
		s.start(workerCommand{Attempt: 3, Resume: true}).wantValue("3").send("resumed", "").wantValue("true")
		s.started(4).send("resumed", "").wantValue("false").do("end")
	},
	"retry needs its run": func(s *workerScenario) {
		resume := workerCommand{Attempt: status.NextAttempt, Resume: true, IfExists: true}
		s.start(resume).wantError("run_not_found")
		s.started(1).send("fail", "").wantError("job_failed")
		s.start(resume).wantValue("2").do("end")
	},
	"retry with a large attempt": func(s *workerScenario) {
		s.started(2_000_000_000).send("fail", "").wantError("job_failed")
		w := s.start(workerCommand{Attempt: status.NextAttempt}).wantValue("2000000001").stream().do("end")
		s.wantRun(status.RunCompleted, 2_000_000_001, w.text)
	},
	"failed attempt is not skipped": func(s *workerScenario) {
		s.started(1).send("fail", "").wantError("job_failed")
		s.start(workerCommand{Attempt: 1}).wantError("run_ended")
	},
	"timeout in the queue": func(s *workerScenario) {
		s.service.mustRun(s.t, "PUT", s.runPath(), `{"timeout":"100ms"}`)
		testkit.Eventually(s.t, "the run times out", func() bool { return s.stored().State == status.RunTimedOut })
		s.start(workerCommand{Attempt: 1, Timeout: "5m"}).wantValue("1").complete()
	},

	"replaced during work": func(s *workerScenario) {
		old := s.started(1).stream().send("wait", "")
		replaceWorker(s, func() {
			old.wantError("stale_attempt")
			s.start(workerCommand{Attempt: 1}).wantError("stale_attempt")
			s.start(workerCommand{Attempt: 2}).wantError("attempt_taken")
		})
	},
	"replaced during a question": func(s *workerScenario) {
		old := s.started(1).stream().ask()
		replaceWorker(s, func() { old.wantError("stale_attempt") })
	},
	"replaced without noticing": func(s *workerScenario) {
		old := s.startedUninformed()
		replaceWorker(s, func() { old.send("write", "late").send("flush", "").wantValue("").wantError("stale_attempt") })
	},

	"full buffer drains": func(s *workerScenario) {
		w := s.fillBuffer()
		w.outage.lifted.Store(true)
		w.wantWritesEndWith("")
		w.complete()
	},
	"full buffer is rejected": func(s *workerScenario) {
		w := s.fillBuffer()
		s.inject(&requestFault{op: "delta", rejection: status.ErrRunLimit}) // later deltas would be stored
		w.outage.lifted.Store(true)
		w.wantWritesEndWith("run_limit")
		s.wantRun(status.RunFailed, 1, w.storedText)
	},
	"full buffer of a replaced worker": func(s *workerScenario) {
		old := s.fillBuffer()
		replaceWorker(s, func() {
			old.wantWritesEndWith("stale_attempt")
			old.outage.lifted.Store(true)
		})
	},
}

// startedUninformed returns a worker that has written text, and whose polls fail.
func (s *workerScenario) startedUninformed() *drivenWorker {
	polls := s.inject(&requestFault{op: "get", rejection: status.ErrUnavailable, repeats: true})
	w := s.started(1).stream().do("flush")
	testkit.Eventually(s.t, "the worker polls", func() bool { return polls.injected.Load() > 0 })
	return w
}

func losesReplyTo(op string) func(*workerScenario) {
	return func(s *workerScenario) {
		s.inject(&requestFault{op: op})
		s.started(1).complete()
	}
}

func rejectsEachRequestOnce(rejection *status.Error) func(*workerScenario) {
	return func(s *workerScenario) {
		for _, op := range []string{"start", "get", "delta", "status", "ask", "end"} {
			s.inject(&requestFault{op: op, rejection: rejection})
		}
		s.started(1).complete()
	}
}

// replaceWorker starts a second attempt, and checks that the first cannot affect it meanwhile.
func replaceWorker(s *workerScenario, meanwhile func()) {
	w := s.started(2).send("write", "second attempt").wantValue("")
	meanwhile()
	w.stream().do("end")
	s.wantRun(status.RunCompleted, 2, w.text)
}
