package broadcaster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/natslink"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

// PublisherOptions configures a Publisher. A zero field selects its default.
type PublisherOptions struct {
	// Timeout limits one call, including retries, in addition to its context. Default 30 s. The
	// maximum is 90 s, because the stream deduplicates ids for only two minutes and a later retry
	// could store the status twice.
	Timeout time.Duration
	// AttemptTimeout is how long to wait for an acknowledgement before retrying with the same id.
	// A later acknowledgement still counts. Default 2 s, and 10 s over HTTP.
	AttemptTimeout time.Duration
	// RetryWait is the delay before the first retry. It doubles with each retry, up to 2 s.
	// Default 100 ms.
	RetryWait time.Duration
	// MaxInFlight is how many statuses of a batch may be unacknowledged at a time. Default 256.
	MaxInFlight int
	// HTTPClient sends the requests of ConnectWith, for example to add tracing or a client
	// certificate. A Timeout that it has must exceed the 20 s of a long poll.
	HTTPClient *http.Client
	// SubjectPrefix is the server's external_nats.subject_prefix, for a connection to your own NATS.
	// Default "status". It has no effect over HTTP.
	SubjectPrefix string
}

// maxPublishTimeout leaves the last attempt 30 s to arrive before the stream's deduplication
// window ends.
const maxPublishTimeout = 90 * time.Second

const maxRetryWait = 2 * time.Second

// DefaultPublisherOptions returns the default options.
func DefaultPublisherOptions() PublisherOptions {
	return PublisherOptions{
		Timeout:        30 * time.Second,
		AttemptTimeout: 2 * time.Second,
		RetryWait:      100 * time.Millisecond,
		MaxInFlight:    256,
	}
}

// Validate returns an error that lists every invalid value.
func (o PublisherOptions) Validate() error {
	var errs []error
	for _, d := range []struct {
		name  string
		value time.Duration
	}{{"timeout", o.Timeout}, {"attempt timeout", o.AttemptTimeout}, {"retry wait", o.RetryWait}} {
		if d.value < 0 {
			errs = append(errs, fmt.Errorf("publisher: %s is %v: it must not be negative", d.name, d.value))
		}
	}
	if o.Timeout > maxPublishTimeout {
		errs = append(errs, fmt.Errorf("publisher: timeout is %v: it must be at most %v, or a status could be stored twice", o.Timeout, maxPublishTimeout))
	}
	errs = append(errs, options.ZeroOrAtLeast("publisher: max in flight", o.MaxInFlight, 1))
	if err := natslink.PrefixOf(o.SubjectPrefix).Check(); err != nil {
		errs = append(errs, fmt.Errorf("publisher: subject prefix is %s: %w", status.Quote(o.SubjectPrefix), err))
	}
	return errors.Join(errs...)
}

// Ack confirms that a status was stored.
type Ack struct {
	Stream   string
	Sequence uint64 // stream sequence of the status; clients see the same number
	// ID is the deduplication id: Message.ID, or a generated one if that was empty.
	ID string
	// Duplicate is true if an earlier call or attempt already stored a status with this ID on this
	// subject. Sequence then refers to that status.
	Duplicate bool
}

// Publisher publishes statuses and reports runs. Connect creates one that uses HTTP, and
// NewPublisher one that uses NATS. It does not need to be closed and is safe for concurrent use.
type Publisher struct {
	transport apiclient.Transport
	opts      PublisherOptions
	outage    *jobclaim.Outage
	sender    *apiclient.Sender
}

func newPublisher(transport apiclient.BatchTransport, opts PublisherOptions) *Publisher {
	opts = options.Fill(opts, DefaultPublisherOptions())
	sender := apiclient.NewSender(transport, min(opts.AttemptTimeout, opts.Timeout))
	return &Publisher{transport: transport, opts: opts, outage: new(jobclaim.Outage), sender: sender}
}

// NewPublisher returns a Publisher that uses NATS. nc needs permission to publish statuses, and the
// caller remains responsible for closing it.
//
// A named key needs the option nats.CustomInboxPrefix("_INBOX_key.NAME"). Without it, each call
// fails with status.ErrNotGranted before it has any effect.
func NewPublisher(nc *nats.Conn, opts PublisherOptions) (*Publisher, error) {
	if nc == nil {
		return nil, errors.New("publisher: the connection is nil")
	}
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return newPublisher(apiclient.NewNATS(nc, natslink.PrefixOf(opts.SubjectPrefix)), opts), nil
}

// Publish sends a status to conversation c and returns once it is stored. m needs a Category
// and a Text.
//
// A rejection is a *status.Error, whether the server or local validation detects it. After a
// missing reply or status.ErrUnavailable, Publish retries with the same id, so the status is
// stored only once. If ctx or PublisherOptions.Timeout ends first, the error wraps
// context.DeadlineExceeded or context.Canceled, and the status may or may not have been
// stored: publish it again with the same ID.
func (p *Publisher) Publish(ctx context.Context, c status.ConversationID, m status.Message) (Ack, error) {
	out, err := apiclient.Prepare(c, apiclient.Status{Message: m})
	if err != nil {
		return Ack{}, err
	}
	return p.send(ctx, out)
}

func (p *Publisher) send(ctx context.Context, out *apiclient.Prepared) (Ack, error) {
	deadline := time.Now().Add(p.opts.Timeout)
	var aloneErr error // described while its context still says why it has ended
	ack, err := p.sender.Publish(ctx, out, func(error) (apiclient.Ack, error) {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		ack, err := p.client(out.Conversation, out.Began).Publish(ctx, out)
		aloneErr = publishError(ctx, out, err)
		return ack, err
	})
	if aloneErr != nil {
		return ackOf(ack), aloneErr
	}
	return ackOf(ack), publishError(ctx, out, err)
}

func ackOf(ack apiclient.Ack) Ack {
	return Ack{Stream: ack.Stream, Sequence: ack.Sequence, ID: ack.ID, Duplicate: ack.Duplicate}
}

// publishError describes the outcome of the last attempt, which is temporary only if ctx has ended.
func publishError(ctx context.Context, out *apiclient.Prepared, err error) error {
	ended := ctx.Err()
	if errors.Is(context.Cause(ctx), errBatchTimedOut) {
		ended = errBatchTimedOut
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, apiclient.ErrNoReply):
		return fmt.Errorf("publish %s: no acknowledgement, id %q: %w", out.Subject, out.ID, ended)
	case apiclient.Temporary(err):
		return fmt.Errorf("publish %s: no acknowledgement, id %q: %w, last error: %w", out.Subject, out.ID, ended, err)
	}
	return fmt.Errorf("publish %s: %w", out.Subject, err)
}
