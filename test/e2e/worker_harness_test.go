//go:build e2e

package e2e

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// workerScenario is one run, which is named after the test, and the library that works on it.
type workerScenario struct {
	t             *testing.T
	service, user httpPublisher // bypass the proxy
	driver        workerDriver
	proxy         requestProxy
}

func startWorkerServer(t *testing.T) (service, user httpPublisher) {
	s := startStatuswire(t)
	return newHTTPPublisher(t, s, "c1"), httpPublisher{s, s.run(t, "token", "--user", "alice"), "c1"}
}

func (s *workerScenario) useServer(server *statuswire) {
	s.service.s, s.user.s = server, server
	s.proxy.server.Store(server)
}

func (s *workerScenario) inject(f *requestFault) *requestFault { return s.proxy.inject(s.t, f) }

func (s *workerScenario) runPath() string { return url.PathEscape(s.t.Name()) }

func (s *workerScenario) stored() status.Run {
	return s.service.mustRun(s.t, "GET", s.runPath(), "")
}

func (s *workerScenario) wantRun(state status.RunState, attempt status.Attempt, text string) status.Run {
	s.t.Helper()
	run := s.stored()
	if got := run.Parts["answer"]; run.State != state || run.Attempt != attempt || got != text {
		s.t.Fatalf("attempt %d is %s (error %s) with %d bytes: %.500q\nwant attempt %d %s with %d bytes: %.500q",
			run.Attempt, run.State, run.Error, len(got), got, attempt, state, len(text), text)
	}
	return run
}

func (s *workerScenario) cancel() { s.user.mustRun(s.t, "POST", s.runPath()+"/cancel", "") }

// answer answers the run's question, and checks that the worker gets the answer and has asked once.
func (s *workerScenario) answer(w *drivenWorker) {
	s.t.Helper()
	for id := range s.stored().Questions {
		s.user.mustRun(s.t, "POST", s.runPath()+"/questions/"+url.PathEscape(id)+"/answer", `{"value":"yes"}`)
	}
	w.wantValue("yes")
	if questions := s.stored().Questions; len(questions) != 1 {
		s.t.Fatalf("the run has the questions %v, want one", questions)
	}
}

// drivenWorker is the test's side of one worker.
type drivenWorker struct {
	s       *workerScenario
	submit  func(workerCommand)
	replies chan workerReply
	text    string // of all write commands
}

// start starts a worker, and leaves the reply to the caller.
func (s *workerScenario) start(c workerCommand) *drivenWorker {
	w := &drivenWorker{s: s, replies: make(chan workerReply, maxQueuedCommands)}
	w.submit = s.driver(s.t, &s.proxy, w.replies)
	c.Op, c.Run, c.Token = "start", s.t.Name(), s.service.token
	w.submit(c)
	return w
}

// started returns a worker that has started the attempt. 0 names none.
func (s *workerScenario) started(attempt status.Attempt) *drivenWorker {
	s.t.Helper()
	return s.start(workerCommand{Attempt: attempt}).wantValue(fmt.Sprint(max(attempt, 1)))
}

func (w *drivenWorker) send(op, text string) *drivenWorker {
	if op == "write" {
		w.text += text
	}
	w.submit(workerCommand{Op: op, Text: text})
	return w
}

func (w *drivenWorker) nextReply() (reply workerReply) {
	w.s.t.Helper()
	select {
	case reply = <-w.replies:
	case <-time.After(testkit.WaitLimit):
		w.s.t.Fatal("the worker did not reply")
	}
	return reply
}

func (w *drivenWorker) wantValue(value string) *drivenWorker {
	w.s.t.Helper()
	if got := w.nextReply(); got.Value != value || got.Error != "" {
		w.s.t.Fatalf("the worker got %+v, want the value %q", got, value)
	}
	return w
}

func (w *drivenWorker) wantError(code string) {
	w.s.t.Helper()
	if got := w.nextReply(); got.Error != code {
		w.s.t.Fatalf("the worker got %+v, want the error %q", got, code)
	}
}

// do performs a command that has no text and must succeed.
func (w *drivenWorker) do(op string) *drivenWorker {
	w.s.t.Helper()
	return w.send(op, "").wantValue("")
}

// stream writes ten tokens. They are numbered, so that a gap, a duplicate or a swap changes the text.
func (w *drivenWorker) stream() *drivenWorker {
	w.s.t.Helper()
	for range 10 {
		w.send("write", fmt.Sprintf("%d é😀\"\n", len(w.text))).wantValue("")
	}
	return w
}

// ask returns once the question is stored, which must be after the text of the first attempt.
func (w *drivenWorker) ask() *drivenWorker {
	w.s.t.Helper()
	w.send("ask", "Continue?")
	testkit.Eventually(w.s.t, "the run waits", func() bool { return len(w.replies) > 0 || w.s.stored().State == status.RunWaiting })
	w.s.wantRun(status.RunWaiting, 1, w.text)
	return w
}

// complete takes a first attempt through every kind of request, with text in between.
func (w *drivenWorker) complete() {
	w.s.t.Helper()
	w.stream().send("publish", "Halfway").wantValue("")
	w.s.answer(w.stream().ask())
	w.stream().do("end")
	if run := w.s.wantRun(status.RunCompleted, 1, w.text); !strings.Contains(string(run.Progress), "Halfway") {
		w.s.t.Errorf("the progress is %s", run.Progress)
	}
}

// blockedWorker is a worker that waits for space in its buffer, because its deltas get 503.
type blockedWorker struct {
	*drivenWorker
	outage     *requestFault
	storedText string // from before the outage
	remaining  int    // writes whose replies are unread
}

func (s *workerScenario) fillBuffer() blockedWorker {
	s.t.Helper()
	const writeBytes, writesThatFit, writes = 100, 10, 50
	w := blockedWorker{drivenWorker: s.start(workerCommand{Attempt: 1, BufferBytes: writesThatFit * writeBytes}).wantValue("1")}
	w.storedText = w.stream().do("flush").text
	w.outage = s.inject(&requestFault{op: "delta", rejection: status.ErrUnavailable, repeats: true})
	for i := range writes {
		w.send("write", fmt.Sprintf("%*d", writeBytes, i))
	}
	// The npm package asks its caller to wait when half of the buffer is used.
	testkit.Eventually(s.t, "writes return while nothing is stored", func() bool { return len(w.replies) >= writesThatFit/2 })
	rejected := w.outage.injected.Load()
	testkit.Eventually(s.t, "the worker retries", func() bool { return w.outage.injected.Load() >= rejected+2 })
	if accepted := len(w.replies); accepted > writesThatFit {
		s.t.Fatalf("%d writes have returned, but the buffer holds %d", accepted, writesThatFit)
	}
	w.remaining = writes
	return w
}

// wantWritesEndWith waits for the remaining writes, up to the first error. code is empty for none.
func (w blockedWorker) wantWritesEndWith(code string) {
	w.s.t.Helper()
	var got string
	for i := 0; i < w.remaining && got == ""; i++ {
		got = w.nextReply().Error
	}
	if got != code {
		w.s.t.Fatalf("the writes ended with the error %q, want %q", got, code)
	}
}
