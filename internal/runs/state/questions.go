package state

import (
	"cmp"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	defaultQuestionTimeout = 24 * time.Hour
	// maxQuestionBytes keeps a record, with all its answers, within one NATS message.
	maxQuestionBytes = 512 << 10
)

// maxDropped bounds Record.Dropped. Questions beyond it are forgotten, in no particular order.
const maxDropped = 1024

// ask applies an ask request. A job keeps its questions through retries, so a later attempt may
// replace one, which then needs a new answer.
func (r Record) ask(req Request, facts Facts) (Record, error) {
	e, err := decideAsk(r, req.RunRequest, req.TextDigest, facts)
	if errors.Is(err, status.ErrQuestionExists) && r.Job && max(r.Questions[req.Question].Attempt, 1) < r.Attempt {
		r = r.withoutQuestions(req.Question)
		e, err = decideAsk(r, req.RunRequest, req.TextDigest, facts)
		if e != nil {
			e.Rev = r.Rev + reloadRevGap
		}
	}
	if e == nil {
		return r, err
	}
	return r.After(*e, facts.Now), nil
}

// decideAsk takes the same id for a retry only if the content is the same too: an answer counts
// only for the question that the user saw.
func decideAsk(rec Record, req status.RunRequest, digest string, facts Facts) (*Event, error) {
	expires := facts.Now.UTC().Add(durationOr(req.Timeout, defaultQuestionTimeout))
	event := &Event{
		Kind:        EventAsked,
		Question:    req.Question,
		Text:        req.Text,
		TextDigest:  digest,
		Options:     req.Options,
		Metadata:    req.Metadata,
		ExpiresAt:   expires,
		Approvers:   req.Approvers,
		NeedsWorker: req.NeedsWorker,
	}
	if event.Approvers != nil {
		event.Rev = rec.Rev + reloadRevGap // only a get tells a viewer whether it may answer
	}
	q, asked := rec.Questions[req.Question]
	same := asked && rec.hasSameQuestion(req, digest)
	switch {
	case same && q.State == status.QuestionClosed && !rec.State.Ended() && !rec.CancelRequested:
		// It was withdrawn, or an earlier attempt ended.
		return event, nil
	case same:
		return nil, nil
	case rec.State.Ended():
		return nil, EndedError(rec.ID)
	case asked:
		return nil, status.ErrQuestionExists.Withf("run %q has another question %q: use a new id", rec.ID, req.Question)
	}
	stored, err := strictjson.Encode(rec.Questions)
	if err != nil {
		return nil, err
	}
	if n := len(rec.Questions); n >= facts.MaxQuestions || len(stored)+n*maxAnswerBytes > maxQuestionBytes {
		return nil, status.ErrRunLimit.Withf("run %q has %d questions and no room for another (runs.questions)", rec.ID, n)
	}
	return event, nil
}

// hasSameQuestion reports whether an ask request has the content of the stored question with its id.
func (r Record) hasSameQuestion(req status.RunRequest, digest string) bool {
	q := r.Questions[req.Question]
	sameText := q.Text == req.Text && cmp.Or(r.Digests[req.Question], digest) == digest
	return sameText &&
		sameUsers(q.Approvers, req.Approvers) &&
		slices.Equal(q.Options, req.Options) &&
		sameJSON(q.Metadata, req.Metadata)
}

// sameUsers ignores the order, which can differ in a retry if the users come from a set.
func sameUsers(a, b []status.UserID) bool {
	return (a == nil) == (b == nil) && slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func questionNotFoundError(rec Record, id string) error {
	return status.ErrQuestionNotFound.Withf("run %q has no question %q", rec.ID, id)
}

func decideWithdraw(rec Record, id string) (*Event, error) {
	switch q, asked := rec.Questions[id]; {
	case !asked:
		return nil, questionNotFoundError(rec, id)
	case q.State == status.QuestionAnswered:
		return nil, status.ErrQuestionClosed.Withf("question %q was answered first: get the run to see the answer", id)
	case q.State != status.QuestionOpen:
		return nil, nil
	}
	return &Event{Kind: EventWithdrawn, Rev: rec.Rev + reloadRevGap, Question: id}, nil
}

func decideAnswer(rec Record, req status.RunRequest, user status.UserID) (*Event, error) {
	q, asked := rec.Questions[req.Question]
	if !asked {
		return nil, questionNotFoundError(rec, req.Question)
	}
	if statusErr := rec.checkSeen(req); statusErr != nil {
		return nil, statusErr
	}
	switch {
	case q.Answer != nil && q.Answer.User == user && sameJSON(q.Answer.Value, req.Value):
		return nil, nil
	case q.State != status.QuestionOpen:
		return nil, status.ErrQuestionClosed.Withf("question %q is %s", req.Question, q.State)
	case req.Value == nil || !fitsOptions(req.Value, q.Options):
		return nil, status.ErrBadAnswer.Withf("value is missing, or not one of the question's options")
	}
	return &Event{Kind: EventAnswered, Question: req.Question, User: user, Value: req.Value}, nil
}

// fitsOptions reports whether a value is one of the options. Without options, any value fits.
func fitsOptions(value []byte, options []string) bool {
	if len(options) == 0 {
		return true
	}
	choice, isText := strictjson.Text(value)
	return isText && slices.Contains(options, choice)
}

// checkSeen returns an error if an answer may be meant for an earlier question with the same id.
func (r Record) checkSeen(req status.RunRequest) *status.Error {
	id := req.Question
	seen := req.Attempt // 0 if the client does not say
	q := r.Questions[id]
	key, sum := r.questionHashes(id)
	switch earlier, reused := r.Dropped[key]; {
	case seen != 0 && seen < q.Attempt:
		return status.ErrQuestionClosed.Withf("question %q of attempt %d is closed: attempt %d has asked again",
			id, seen, q.Attempt)
	case seen > r.CurrentAttempt():
		return status.ErrQuestionClosed.Withf("question %q of attempt %d is closed: the run is at attempt %d",
			id, seen, r.CurrentAttempt())
	case !req.AskedAt.IsZero():
		if req.AskedAt.Sub(q.AskedAt).Abs() >= time.Millisecond { // JavaScript keeps no smaller unit
			return status.ErrQuestionClosed.Withf("the question %q that was asked at that time is closed: another one has its id",
				id)
		}
	case seen == 0 && r.UnusedAttempt != 0:
		return status.ErrQuestionClosed.Withf(
			`an attempt that was lost in a restore or a power cut may have used the question id %q: add the "attempt" that the user saw`,
			id)
	case seen == 0 && reused && earlier != sum:
		return status.ErrQuestionClosed.Withf(
			`an earlier attempt asked another question with the id %q: add the "attempt" that the user saw`,
			id)
	}
	return nil
}

// questionsFor returns the questions as a user sees them.
func (r Record) questionsFor(user status.UserID) map[string]status.Question {
	questions := maps.Clone(r.Questions)
	for id, q := range questions {
		if q.Approvers != nil {
			q.CanAnswer = new(Controls(q.Approvers, user))
			questions[id] = q
		}
	}
	return questions
}

// needsWorker reports whether the run times out without heartbeats.
func (r Record) needsWorker() bool {
	needed := r.State == status.RunRunning
	for _, q := range r.Questions {
		if q.State == status.QuestionOpen && q.NeedsWorker {
			needed = true
		}
	}
	return needed && !r.Queued
}

// withoutQuestions returns the record with these questions moved to Dropped.
func (r Record) withoutQuestions(ids ...string) Record {
	if len(ids) == 0 {
		return r
	}
	dropped := map[uint32]uint32{}
	maps.Copy(dropped, r.Dropped)
	for key := range dropped {
		if len(dropped)+len(ids) > maxDropped {
			delete(dropped, key)
		}
	}
	r.Questions = maps.Clone(r.Questions)
	r.Digests = maps.Clone(r.Digests)
	r.Dropped = dropped
	for _, id := range ids {
		key, sum := r.questionHashes(id)
		if earlier, ok := dropped[key]; ok && earlier != sum {
			sum = 0
		}
		dropped[key] = sum
		delete(r.Questions, id)
		delete(r.Digests, id)
	}
	return r
}

func (r Record) questionHashes(id string) (key, sum uint32) {
	q := r.Questions[id]
	content, _ := strictjson.Encode([]any{q.Text + r.Digests[id], q.Options, decodeJSON(q.Metadata)}) // validated before
	return crc32.ChecksumIEEE([]byte(id)), max(crc32.ChecksumIEEE(content), 1)
}
