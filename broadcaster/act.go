package broadcaster

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// UserAnswer is an answer that a user gave outside Statuswire, for example by mail.
type UserAnswer struct {
	User     status.UserID
	Question string // its id
	Value    any    // encoded as JSON; one of the question's options, if it has any
	// Attempt is the run's attempt when the user was asked. If it is set, the answer cannot count
	// for a question that a later attempt has asked under the same id.
	Attempt status.Attempt
	// AskedAt is that of the status.Question which the user saw. If it is set, the answer counts for
	// no other question, even if the run was lost and started again.
	AskedAt time.Time
}

// AnswerRun answers a question in the name of a user, and returns the run without its text. It
// needs a key that was created with --act-for-users, and over NATS that key's inbox prefix. The user
// must be allowed to answer. It retries as Publish does; repeating an answer succeeds.
func (p *Publisher) AnswerRun(ctx context.Context, c status.ConversationID, run string, a UserAnswer) (status.Run, error) {
	value, err := strictjson.Encode(a.Value)
	if err != nil {
		return status.Run{}, status.ErrNotJSON.Withf("run %q: the answer: %v", run, err)
	}
	return p.act(ctx, c, status.RunRequest{
		Op:       runop.Answer,
		Run:      run,
		User:     a.User,
		Question: a.Question,
		Value:    value,
		Attempt:  a.Attempt,
		AskedAt:  a.AskedAt,
	})
}

// CancelRun requests the cancellation of a run in the name of a user. It is otherwise like
// AnswerRun.
func (p *Publisher) CancelRun(ctx context.Context, c status.ConversationID, run string, user status.UserID) (status.Run, error) {
	return p.act(ctx, c, status.RunRequest{Op: runop.Cancel, Run: run, User: user})
}

func (p *Publisher) act(ctx context.Context, c status.ConversationID, request status.RunRequest) (status.Run, error) {
	if err := checkConversation(c); err != nil {
		return status.Run{}, err
	}
	if err := checkUser(request.User); err != nil {
		return status.Run{}, err
	}
	if nats, ok := p.transport.(*apiclient.NATS); ok {
		if _, err := nats.ActingKey(request.Op); err != nil { // not wrapped, because released callers may assert its type
			return status.Run{}, err
		}
	}
	return p.runRequest(ctx, c, noWork, request)
}
