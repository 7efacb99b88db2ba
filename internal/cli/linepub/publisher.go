// Package linepub implements `statuswire publish`: it publishes a text, or each line of a stream,
// through package apiclient.
package linepub

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxEnvelopeBytes is the most that a status needs besides its text and metadata.
	maxEnvelopeBytes = 1 << 10
	// usualEnvelopeBytes is the estimate for sizing the queue and its batches.
	usualEnvelopeBytes = 64
)

// Publisher publishes statuses that differ only in their text. Only Run is optional.
type Publisher struct {
	Transport    *apiclient.HTTP
	Conversation status.ConversationID
	// Began is as in apiclient.Client. A stream of lines is one piece of work.
	Began time.Time
	// Template has the other fields. Lines appends "-N" to its ID, if it has one.
	Template status.Message
	// Secrets are hidden in each text.
	Secrets *redact.Secrets
	// Timeout is how long to retry once the input has ended, and how long a server that makes
	// no progress may hold up the input.
	Timeout time.Duration
	// Run returns the run that statuses belong to, or "" for none.
	Run func(context.Context) (string, status.Attempt, error)
	// Warn reports a problem while the work continues. It must be safe for concurrent use.
	Warn func(error)

	warnOfCut sync.Once
}

// Text publishes one status.
func (p *Publisher) Text(ctx context.Context, text string) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	return p.send(ctx, []apiclient.Status{p.status(p.Secrets.Text(text))}, nil)
}

// Lines publishes each line as it arrives, and returns an error unless all were stored. It always
// reads to the end, because a closed pipe would kill the producer.
func (p *Publisher) Lines(ctx context.Context, in io.Reader) error {
	q := newQueue(p.Timeout)
	ended := make(chan struct{})
	var read, stored int
	var readErr, sendErr error
	go func() {
		readErr = readLines(in, p.Secrets, func(text string) {
			read++
			q.add(line{read, text, len(text) + len(p.Template.Metadata) + usualEnvelopeBytes})
		})
		if readErr != nil {
			readErr = fmt.Errorf("cannot read the input: %w", readErr)
			_, _ = io.Copy(io.Discard, in) // the first error is reported
		}
		close(ended)
		q.close()
	}()
	for batch := q.take(); batch != nil; batch = q.take() {
		if sendErr != nil {
			continue
		}
		if sendErr = p.sendLines(ctx, batch, ended); sendErr != nil {
			p.Warn(fmt.Errorf("discarding the rest of the input: %w", sendErr))
		} else {
			stored += len(batch)
		}
	}
	if stored < read {
		return errors.Join(readErr, fmt.Errorf("the server did not acknowledge %d of %d lines", read-stored, read))
	}
	return readErr
}

// sendLines retries while the input is open, and for Timeout after that.
func (p *Publisher) sendLines(ctx context.Context, batch []line, inputEnded <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-inputEnded:
			pause.For(ctx.Done(), p.Timeout)
			cancel()
		case <-ctx.Done():
		}
	}()
	statuses := make([]apiclient.Status, len(batch))
	for i, l := range batch {
		statuses[i] = p.status(l.text)
		if p.Template.ID != "" {
			statuses[i].ID = fmt.Sprintf("%s-%d", p.Template.ID, l.number)
		}
	}
	return p.send(ctx, statuses, func(err error) { p.Warn(fmt.Errorf("retrying: %w", err)) })
}

func (p *Publisher) status(text string) apiclient.Status {
	s := apiclient.Status{Message: p.Template}
	s.Text = fit(text, status.MaxMessageBytes-maxEnvelopeBytes-len(s.Metadata))
	if s.Text != text {
		p.warnOfCut.Do(func() { p.Warn(errors.New("text that does not fit into a status (64 KiB) is cut")) })
	}
	return s
}

func (p *Publisher) send(ctx context.Context, statuses []apiclient.Status, onFailure func(error)) error {
	if p.Run != nil {
		run, attempt, err := p.Run(ctx)
		if err != nil {
			return err
		}
		for i := range statuses {
			statuses[i].Run = run
			statuses[i].Attempt = attempt
		}
	}
	key := rand.Text()
	return apiclient.Retries{OnFailure: onFailure}.Do(ctx, func(ctx context.Context) error {
		return p.Transport.PublishArray(ctx, p.Conversation, key, statuses, p.Began)
	})
}
