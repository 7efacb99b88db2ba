package runexec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/ops/apiclient"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	// The time to get a question stored is its timeout, within these bounds.
	minAskTimeout, maxAskTimeout = 10 * time.Second, 30 * time.Second
	// expirySlack is how long after a question's expiry the server may report the outcome.
	expirySlack = 10 * time.Second
)

// Question is a question for the users of a run.
type Question struct {
	ID      string // default: random
	Text    string
	Options []string
	Timeout time.Duration
}

// Ask waits for the answer, and returns it as text, or as JSON if it is not a string. An answer
// counts only while the attempt may continue.
func (p Parent) Ask(ctx context.Context, client *apiclient.Client, q Question) (string, error) {
	q.ID = cmp.Or(q.ID, randomID())
	run, err := p.store(ctx, client, q)
	if err != nil {
		return "", fmt.Errorf("cannot ask: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, q.Timeout+expirySlack)
	defer cancel()
	err = awaitRun(ctx, client, run, nil, func(latest status.Run) bool {
		run = latest
		return run.Questions[q.ID].State != status.QuestionOpen
	})
	asked := run.Questions[q.ID]
	switch {
	case err != nil:
		return "", fmt.Errorf("no answer: %w", err)
	case run.CancelRequested:
		return "", errors.New("no answer: the run was cancelled")
	case asked.Answer == nil:
		return "", fmt.Errorf("no answer: the question has %s", cmp.Or(asked.State, "disappeared"))
	}
	if text, ok := strictjson.Text(asked.Answer.Value); ok {
		return text, nil
	}
	return string(asked.Answer.Value), nil
}

func (p Parent) store(ctx context.Context, client *apiclient.Client, q Question) (run status.Run, err error) {
	ctx, cancel := context.WithTimeout(ctx, min(max(q.Timeout, minAskTimeout), maxAskTimeout))
	defer cancel()
	request := status.RunRequest{Op: runop.Ask, Run: p.run, Question: q.ID, Text: q.Text, Options: q.Options, Timeout: q.Timeout.String()}
	if request.Attempt, err = p.sync(ctx, questionPath); err != nil {
		return run, err
	}
	err = apiclient.Retry(ctx, nil, func() (err error) {
		run, err = client.Change(ctx, request)
		return err
	})
	return run, err
}
