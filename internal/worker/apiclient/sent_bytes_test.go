package apiclient_test

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

func TestOnlyDeltasOfTheAttemptAreCounted(t *testing.T) {
	var sent apiclient.SentBytes
	sent.Add(apiclient.Status{Attempt: 1, Append: "a", Message: status.Message{Text: "lost"}})
	sent.Add(apiclient.Status{Attempt: 2, Append: "a", Message: status.Message{Text: "né"}})
	sent.Add(apiclient.Status{Attempt: 2, Message: status.Message{Text: "no delta"}})
	sent.Add(apiclient.Status{Attempt: 1, Append: "a", Message: status.Message{Text: "late"}})
	for _, c := range []struct {
		request status.RunRequest
		attempt status.Attempt
		want    *int
	}{
		{status.RunRequest{Op: runop.End, State: status.RunCompleted}, 2, new(3)},
		{status.RunRequest{Op: runop.End, State: status.RunCompleted}, 3, new(0)},
		{status.RunRequest{Op: runop.Release}, 2, new(3)},
		{status.RunRequest{Op: runop.Heartbeat}, 2, nil},
	} {
		if got := sent.In(c.request, c.attempt).SentBytes; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s of attempt %d has the count %v, want %v", c.request.Op, c.attempt, got, c.want)
		}
	}
}

// countRefuser refuses the requests that have a count.
type countRefuser struct {
	apiclient.Transport
	refusal *status.Error
	counts  []bool // whether each request had one
}

func (r *countRefuser) Request(_ context.Context, _ status.ConversationID, request status.RunRequest, _ time.Time) ([]byte, error) {
	r.counts = append(r.counts, request.SentBytes != nil)
	if request.SentBytes != nil {
		return nil, r.refusal
	}
	return []byte(`{}`), nil
}

func TestCountIsLeftOutOnlyForServerThatDoesNotKnowIt(t *testing.T) {
	for description, want := range map[string][]bool{`unknown field "sent_bytes": end takes run`: {true, false}, "result is too large": {true}} {
		server := &countRefuser{refusal: status.ErrBadRequest.Withf("%s", description)}
		_, err := apiclient.Client{Transport: server}.Try(t.Context(), status.RunRequest{Op: runop.End, SentBytes: new(3)})
		if !slices.Equal(server.counts, want) || (err == nil) != (len(want) == 2) {
			t.Errorf("%s: the requests had the counts %v, and ended with %v", description, server.counts, err)
		}
	}
}
