package webhooks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// withRunError adds the run's error to the body of a run.ended. The error is read for each request, and
// not spooled, so that it is gone with its run.
func (o Options) withRunError(ctx context.Context, body []byte) ([]byte, error) {
	var e Event
	isEnd := json.Unmarshal(body, &e) == nil && e.Type == "run.ended"
	if !isEnd || e.Data.State == status.RunCompleted || o.ReadRun == nil {
		return body, nil
	}
	run, err := o.ReadRun(ctx, e.Data.Conversation, e.Data.Run)
	if refusal, ok := errors.AsType[*status.Error](err); ok && !refusal.Retryable() { // the run is gone
		return body, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the run's error: %w", err)
	}
	return strictjson.Encode(struct {
		Event
		Data endData `json:"data"` // hides the embedded field
	}{e, endData{e.Data, e.errorIn(run)}})
}

type endData struct {
	Data
	Error json.RawMessage `json:"error,omitempty"`
}

// errorIn returns the error of the end that the event reports. A retry may have begun since.
func (e Event) errorIn(run status.Run) json.RawMessage {
	isSameAttempt := int64(run.Attempt) == e.Data.Attempt && !run.StartedAt.After(e.Timestamp)
	if isSameAttempt && run.State == e.Data.State {
		return run.Error
	}
	for _, failure := range run.FailedAttempts {
		if failure.At.Equal(e.Timestamp) {
			return failure.Error
		}
	}
	if run.EndedAt.Equal(e.Timestamp) { // a cancel has followed the failure
		return run.Error
	}
	return nil
}
