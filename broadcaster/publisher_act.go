package broadcaster

import (
	"context"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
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
	// no other question, even if the run was lost and started again. Servers up to 0.4 reject it.
	AskedAt time.Time
}

// AnswerRun answers a question in the name of a user, and returns the run without its text. The
// connection needs a key that was created with --act-for-users, and that key's inbox prefix. The
// user must be allowed to answer. It retries as Publish does; repeating an answer succeeds.
func (p *Publisher) AnswerRun(ctx context.Context, c status.ConversationID, run string, a UserAnswer) (status.Run, error) {
	value, err := strictjson.Encode(a.Value)
	if err != nil {
		return status.Run{}, status.ErrNotJSON.Withf("run %q: the answer: %v", run, err)
	}
	return p.act(ctx, c, status.RunRequest{Op: runop.Answer, Run: run, User: a.User, Question: a.Question, Value: value, Attempt: a.Attempt, AskedAt: a.AskedAt})
}

// CancelRun requests the cancellation of a run in the name of a user. It is otherwise like
// AnswerRun.
func (p *Publisher) CancelRun(ctx context.Context, c status.ConversationID, run string, user status.UserID) (status.Run, error) {
	return p.act(ctx, c, status.RunRequest{Op: runop.Cancel, Run: run, User: user})
}

func (p *Publisher) act(ctx context.Context, c status.ConversationID, request status.RunRequest) (status.Run, error) {
	if _, err := status.ParseConversationID(string(c)); err != nil {
		return status.Run{}, status.ErrBadSubject.Withf("%v", err)
	}
	if _, err := status.ParseUserID(string(request.User)); err != nil { // JSON would replace invalid UTF-8
		return status.Run{}, status.ErrBadRequest.Withf("%v", err)
	}
	inbox, named := strings.CutPrefix(p.nc.Opts.InboxPrefix, status.ReplyKey+".")
	if !named {
		return status.Run{}, status.ErrNotGranted.Withf("only a key that was created with --act-for-users may %s: connect with it, and set its inbox prefix", request.Op)
	}
	key, _, _ := strings.Cut(inbox, ".")
	return p.runRequest(ctx, runop.ActSubject(string(c), key), request, 0)
}
