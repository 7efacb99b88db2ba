package runexec

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	// The time to get a question stored is its timeout, within these bounds.
	minAskTimeout, maxAskTimeout = 10 * time.Second, 30 * time.Second
	// expirySlack is how long after a question's expiry the server may report the outcome.
	expirySlack = 10 * time.Second
	// maxShownBytes is how much of a question's text Exec prints.
	maxShownBytes = 4 << 10
)

// Question is a question for the users of a run.
type Question struct {
	ID      string // default: random
	Text    string
	Options []string
	Timeout time.Duration
	// Approvers, unless nil, may answer in place of the run's controllers.
	Approvers []status.UserID
}

// ErrInterrupted means that the context of Ask has ended, and not because of a cancel of the run.
var ErrInterrupted = errors.New("no answer: interrupted")

var errAskCancelled = errors.New("no answer: the run was cancelled")

// Ask waits for the answer, and returns it as text, or as JSON if it is not a string. An answer
// counts only while the attempt may continue. Users see the question without its secrets, and a
// chosen option is returned as it was given.
func (p Parent) Ask(ctx context.Context, client apiclient.Client, secrets *redact.Secrets, q Question) (string, error) {
	answer, err := p.ask(ctx, client, secrets, q)
	switch {
	case ctx.Err() == nil:
		return answer, err
	case isEnclosingCancelled(context.WithoutCancel(ctx)): // the signal of Exec was faster than the server's reply
		return "", errAskCancelled
	}
	return "", ErrInterrupted
}

func (p Parent) ask(ctx context.Context, client apiclient.Client, secrets *redact.Secrets, q Question) (string, error) {
	q.ID = cmp.Or(q.ID, RandomID())
	given, err := q.hide(secrets)
	if err != nil {
		return "", fmt.Errorf("cannot ask: %w", err)
	}
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	run, err := p.store(ctx, disconnect, client, q)
	if err != nil {
		return "", fmt.Errorf("cannot ask: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, q.Timeout+expirySlack)
	defer cancel()
	err = awaitRun(ctx, client, run, func(latest status.Run) bool {
		run = latest
		return run.Questions[q.ID].State != status.QuestionOpen
	})
	asked := run.Questions[q.ID]
	switch {
	case err != nil:
		return "", fmt.Errorf("no answer: %w", err)
	case run.CancelRequested:
		return "", errAskCancelled
	case asked.Answer == nil:
		return "", fmt.Errorf("no answer: the question has %s", cmp.Or(asked.State, "disappeared"))
	}
	if text, ok := strictjson.Text(asked.Answer.Value); ok {
		return cmp.Or(given[text], text), nil
	}
	return string(asked.Answer.Value), nil
}

// hide masks the text and the options. It returns the given options by their published form.
func (q *Question) hide(secrets *redact.Secrets) (map[string]string, error) {
	given := map[string]string{}
	var options []string
	for _, option := range q.Options {
		shown := secrets.Text(option)
		if other, ok := given[shown]; ok && other != option {
			return nil, errors.New("two options differ only in a hidden secret: rename them, or give exec --no-mask-env")
		}
		given[shown] = option
		options = append(options, shown)
	}
	q.Text = secrets.Text(q.Text)
	q.Options = options
	return given, nil
}

// store asks the question. Exec withdraws it when waiting ends, or this process does.
func (p Parent) store(waiting context.Context, disconnect func(), client apiclient.Client, q Question) (run status.Run, err error) {
	ctx, cancel := context.WithTimeout(waiting, min(max(q.Timeout, minAskTimeout), maxAskTimeout))
	defer cancel()
	defer context.AfterFunc(ctx, disconnect)()
	line := fmt.Sprintf("%s: %s [%s]", q.ID, shorten.Text(q.Text, maxShownBytes), cmp.Or(strings.Join(q.Options, "/"), "any answer"))
	body, _ := json.Marshal(notice{ID: q.ID, Line: line}) // strings always encode
	reply, err := p.connect(waiting, questionPath, body)
	if err != nil {
		return run, err
	}
	request := status.RunRequest{
		Op: runop.Ask, Run: reply.Run, Attempt: reply.Attempt, Question: q.ID, Text: q.Text, Options: q.Options, Timeout: q.Timeout.String(),
		Approvers: q.Approvers, NeedsWorker: true,
	}
	return client.Do(ctx, request)
}
