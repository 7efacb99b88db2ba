package externalstream

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"sync"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// operationOf returns the name of a run request's operation, which need not be valid.
func operationOf(request []byte) string {
	var fields struct{ Op string }
	_ = json.Unmarshal(request, &fields) // the server rejects it later
	return fields.Op
}

func isRead(request []byte) bool {
	op, known := runop.Find(operationOf(request))
	return known && op.Effect == runop.Reads
}

// executeAll executes the run requests of different conversations.
func (w *writer) executeAll(ctx context.Context, pending []*message) error {
	return w.retry(ctx, func() error {
		pending = w.admit(ctx, pending)
		errs := make([]error, len(pending))
		var all sync.WaitGroup
		for i, m := range pending {
			all.Go(func() { errs[i] = w.execute(ctx, m) })
		}
		all.Wait()
		var failed []*message
		for i, m := range pending {
			if errs[i] != nil {
				failed = append(failed, m)
				continue
			}
			w.noteStart(m)
		}
		pending = failed
		return cmp.Or(errs...)
	})
}

// execute returns only temporary errors.
func (w *writer) execute(ctx context.Context, m *message) error {
	if isRead(m.Data) { // nobody would get the reply
		return nil
	}
	refusal := m.checkSubject()
	if refusal == nil {
		reply, err := w.request(ctx, m.conversation, m.Data, m)
		if err != nil {
			return err
		}
		refusal = status.ErrorOf(reply)
	}
	if refusal != nil {
		w.reject(m, refusal)
	}
	return nil
}

// request returns a reply, or a temporary error. cause is the message for which it is sent, if any.
func (w *writer) request(ctx context.Context, c status.ConversationID, body []byte, cause ...*message) ([]byte, error) {
	if refusal := w.authorize(ctx, cause...); refusal != nil {
		return nil, refusal
	}
	reply := w.Request(ctx, c, body)
	if refusal := status.ErrorOf(reply); refusal != nil && isTemporary(refusal) {
		return nil, refusal
	}
	return reply, nil
}

type runKey struct {
	conversation status.ConversationID
	run          string
}

// noteStart remembers a run that starts while its statuses may be stored already. A backup has the
// statuses of a later moment than the runs.
func (w *writer) noteStart(m *message) {
	if w.duplicates.toCheck == 0 || w.started == nil || len(w.started) >= maxSubjects {
		w.started = map[runKey]bool{}
	}
	if w.duplicates.toCheck > 0 && m.rejected == nil && operationOf(m.Data) == runop.Start {
		w.started[runKey{m.conversation, status.RunFieldsOf(m.Data).Run}] = true
	}
}

// failIfRestarted takes a status that is skipped because it is stored. Its run may not have it.
func (w *writer) failIfRestarted(ctx context.Context, m *message) error {
	if len(w.started) == 0 || !w.started[runKey{m.conversation, status.RunFieldsOf(m.Data).Run}] {
		return nil
	}
	return w.failRunOf(ctx, m, status.ErrInternal.Withf("the run started while the restored backup was taken"))
}

// dependentRun is the run that must not complete without a message. The zero value means none.
type dependentRun struct {
	ID string `json:"id"`
	// Attempt is 0 for any attempt.
	Attempt status.Attempt `json:"attempt,omitempty"`
}

// runOfDelta returns the zero value for any other status.
func runOfDelta(payload []byte) dependentRun {
	fields := runFieldsOfInvalid(payload)
	if fields.Run == "" || fields.Raw("append") == nil {
		return dependentRun{}
	}
	var attempt status.Attempt
	if raw := fields.Raw("attempt"); raw != nil && attempt.UnmarshalJSON(raw) != nil {
		return dependentRun{ID: fields.Run}
	}
	return dependentRun{ID: fields.Run, Attempt: max(attempt, 1)}
}

func (d dependentRun) isEarlierAttemptOf(run status.Run) bool {
	return d.Attempt > 0 && d.Attempt < run.Attempt
}

// failRunOf keeps a run from completing without a delta that the other stream has acknowledged.
func (w *writer) failRunOf(ctx context.Context, m *message, reason *status.Error) error {
	if _, invalid := status.ParseConversationID(string(m.conversation)); invalid != nil || w.isDeleted(m) {
		return nil
	}
	return w.failRun(ctx, m.conversation, runOfDelta(m.Data), reason)
}

func (w *writer) failRun(ctx context.Context, c status.ConversationID, d dependentRun, reason *status.Error) error {
	if d.ID == "" {
		return nil
	}
	var run status.Run
	err := w.do(ctx, c, status.RunRequest{Op: runop.Get, Run: d.ID, Parts: new(false)}, &run)
	if err != nil || d.isEarlierAttemptOf(run) {
		return err
	}
	return w.fail(ctx, c, run, reason)
}

// failOpenRuns is failRunOf for messages that are gone.
func (w *writer) failOpenRuns(ctx context.Context, c status.ConversationID, reason *status.Error) error {
	for cursor := ""; ; {
		var page struct {
			Runs []status.Run
			Next string
		}
		if err := w.do(ctx, c, status.RunRequest{Op: runop.List, Cursor: cursor}, &page); err != nil {
			return err
		}
		for _, run := range page.Runs {
			if err := w.fail(ctx, c, run, reason); err != nil {
				return err
			}
		}
		if cursor = page.Next; cursor == "" {
			return nil
		}
	}
}

func (w *writer) fail(ctx context.Context, c status.ConversationID, run status.Run, reason *status.Error) error {
	if !canComplete(run) {
		return nil
	}
	cause, _ := json.Marshal("text from the external stream was rejected: " + reason.Description) // a string always encodes
	end := status.RunRequest{Op: runop.End, Run: run.ID, Attempt: run.Attempt, State: status.RunFailed, Error: cause}
	return w.do(ctx, c, end, new(status.Run))
}

// runFieldsOfInvalid also reads past the usual mistakes in a text: a raw line break, or half a character.
func runFieldsOfInvalid(payload []byte) status.RunFields {
	withoutControls := func(r rune) rune { return max(r, ' ') }
	return status.RunFieldsOf(bytes.Map(withoutControls, bytes.TrimPrefix(payload, []byte("\ufeff"))))
}

// canComplete includes a job that has timed out, whose worker may still report its end.
func canComplete(run status.Run) bool {
	isLateJob := run.Job && run.State == status.RunTimedOut
	return run.ID != "" && (!run.State.Ended() || isLateJob)
}

// do decodes the reply into result, which stays empty if the request is rejected.
func (w *writer) do(ctx context.Context, c status.ConversationID, request status.RunRequest, result any) error {
	body, err := strictjson.Encode(request)
	if err != nil {
		return err
	}
	reply, err := w.request(ctx, c, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(reply, result)
}
