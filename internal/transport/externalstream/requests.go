package externalstream

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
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
func (w *writer) executeAll(ctx context.Context, requests []*message) error {
	errs := make([]error, len(requests))
	var all sync.WaitGroup
	for i, m := range requests {
		all.Go(func() { errs[i] = w.execute(ctx, m) })
	}
	all.Wait()
	return errors.Join(errs...)
}

func (w *writer) execute(ctx context.Context, m *message) error {
	if isRead(m.Data()) { // nobody would get the reply
		return nil
	}
	m.rejected = m.checkSubject()
	if m.rejected == nil {
		reply, err := w.request(ctx, m.conversation, m.Data())
		if err != nil {
			return err
		}
		m.rejected = status.ErrorOf(reply)
	}
	if m.rejected != nil {
		w.report(m, m.rejected)
	}
	return nil
}

// request returns a reply that is no temporary error.
func (w *writer) request(ctx context.Context, c status.ConversationID, body []byte) (reply []byte, err error) {
	err = w.retry(ctx, func() error {
		if refusal := w.checkTerm(); refusal != nil {
			return refusal
		}
		reply = w.Request(ctx, c, body)
		if refusal := status.ErrorOf(reply); refusal != nil && isTemporary(refusal) {
			return refusal
		}
		return nil
	})
	return reply, err
}

// failRunOf keeps a run from completing without a delta that the other stream has acknowledged.
func (w *writer) failRunOf(ctx context.Context, m *message, reason *status.Error) error {
	fields := runFieldsOfInvalid(m.Data())
	_, invalid := status.ParseConversationID(string(m.conversation))
	if invalid != nil || fields.Run == "" || fields.Raw("append") == nil {
		return nil
	}
	run, err := w.do(ctx, m.conversation, status.RunRequest{Op: runop.Get, Run: fields.Run, Parts: new(false)})
	if err != nil || !canComplete(run) || isOfEarlierAttempt(fields, run) {
		return err
	}
	cause, _ := json.Marshal("text from the external stream was rejected: " + reason.Description) // a string always encodes
	end := status.RunRequest{Op: runop.End, Run: run.ID, Attempt: run.Attempt, State: status.RunFailed, Error: cause}
	_, err = w.do(ctx, m.conversation, end)
	return err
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

func isOfEarlierAttempt(delta status.RunFields, run status.Run) bool {
	var attempt status.Attempt
	if raw := delta.Raw("attempt"); raw != nil && attempt.UnmarshalJSON(raw) != nil {
		return false
	}
	return max(attempt, 1) < run.Attempt
}

// do returns the run, which has no id if the request is rejected.
func (w *writer) do(ctx context.Context, c status.ConversationID, request status.RunRequest) (run status.Run, err error) {
	body, err := strictjson.Encode(request)
	if err != nil {
		return run, err
	}
	reply, err := w.request(ctx, c, body)
	if err != nil {
		return run, err
	}
	err = json.Unmarshal(reply, &run)
	return run, err
}
