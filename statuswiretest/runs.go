package statuswiretest

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	waitLimit    = time.Minute
	pollInterval = 10 * time.Millisecond
)

// WaitFor waits until the run exists and meets the condition, and returns it with its text, questions
// and answers. It polls, so it can miss a state that does not last. To read a run without waiting, use
// Publisher.GetRun.
func (s *Server) WaitFor(c status.ConversationID, run string, condition func(status.Run) bool) status.Run {
	s.t.Helper()
	return s.wait(c, run, "meet the condition", condition)
}

// WaitForEnd waits until the run has ended in any state, and returns it.
func (s *Server) WaitForEnd(c status.ConversationID, run string) status.Run {
	s.t.Helper()
	return s.wait(c, run, "end", func(r status.Run) bool { return r.State.Ended() })
}

// Cancel waits until the run exists, and requests its cancellation as the user. The worker learns of
// it shortly afterwards.
func (s *Server) Cancel(c status.ConversationID, run string, user status.UserID) {
	s.t.Helper()
	s.wait(c, run, "begin", func(status.Run) bool { return true })
	if s.tokensGiveAccess() {
		s.must("cancel", s.requestAs(user, c, status.RunRequest{Op: runop.Cancel, Run: run}))
		return
	}
	_, err := s.Publisher.CancelRun(context.Background(), c, run, user)
	s.must("cancel", err)
}

// Answer waits until the run has an open question, answers it as the user, and returns it as it was
// asked. value is encoded as JSON. Of several questions, it takes the oldest whose approvers do not
// exclude the user. To choose another, use Publisher.AnswerRun.
func (s *Server) Answer(c status.ConversationID, run string, user status.UserID, value any) status.Question {
	s.t.Helper()
	var id string
	asked := s.wait(c, run, "ask "+string(user)+" a question", func(r status.Run) bool {
		id = oldestOpenQuestion(r, user)
		return id != ""
	}).Questions[id]
	if s.tokensGiveAccess() {
		encoded, err := strictjson.Encode(value)
		s.must("answer", err)
		s.must("answer", s.requestAs(user, c, status.RunRequest{Op: runop.Answer, Run: run, Question: id, Value: encoded, AskedAt: asked.AskedAt}))
		return asked
	}
	_, err := s.Publisher.AnswerRun(context.Background(), c, run, broadcaster.UserAnswer{User: user, Question: id, Value: value, AskedAt: asked.AskedAt})
	s.must("answer", err)
	return asked
}

func oldestOpenQuestion(r status.Run, user status.UserID) (oldest string) {
	for id, q := range r.Questions {
		forUser := q.Approvers == nil || slices.Contains(q.Approvers, user)
		if q.State == status.QuestionOpen && forUser && (oldest == "" || q.AskedAt.Before(r.Questions[oldest].AskedAt)) {
			oldest = id
		}
	}
	return oldest
}

// wait fails early if the run can no longer change. A failed run can, with another attempt.
func (s *Server) wait(c status.ConversationID, id, goal string, condition func(status.Run) bool) status.Run {
	s.t.Helper()
	for deadline := time.Now().Add(waitLimit); ; time.Sleep(pollInterval) {
		run, err := s.Publisher.GetRun(context.Background(), c, id)
		late := time.Now().After(deadline)
		if errors.Is(err, status.ErrRunNotFound) && !late {
			continue
		}
		s.must("read the run", err)
		if condition(run) {
			return run
		}
		if late || run.State == status.RunCompleted || run.State == status.RunCancelled {
			s.t.Fatalf("statuswiretest: run %q did not %s: its state is %s, with the error %q and the text %q", id, goal, run.State, run.Error, run.Parts)
		}
	}
}
