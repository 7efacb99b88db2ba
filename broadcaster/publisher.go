package broadcaster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// PublisherOptions configures a Publisher. A zero field selects its default.
type PublisherOptions struct {
	// Timeout limits one call, including retries, in addition to its context. Default 30 s. The
	// maximum is 90 s, because the stream deduplicates ids for only two minutes and a later retry
	// could store the status twice.
	Timeout time.Duration
	// AttemptTimeout is how long to wait for an acknowledgement before retrying with the same id.
	// A later acknowledgement still counts. Default 2 s.
	AttemptTimeout time.Duration
	// RetryWait is the delay before the first retry. It doubles with each retry, up to 2 s.
	// Default 100 ms.
	RetryWait time.Duration
	// MaxInFlight is how many statuses of a batch may be unacknowledged at a time. Default 256.
	MaxInFlight int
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

// Publisher publishes statuses from a Go service. It does not need to be closed and is safe
// for concurrent use.
type Publisher struct {
	nc   *nats.Conn
	opts PublisherOptions
}

// NewPublisher creates a Publisher. nc needs permission to publish statuses, and the caller
// remains responsible for closing it.
func NewPublisher(nc *nats.Conn, opts PublisherOptions) (*Publisher, error) {
	if nc == nil {
		return nil, errors.New("publisher: the connection is nil")
	}
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return &Publisher{nc: nc, opts: options.Fill(opts, DefaultPublisherOptions())}, nil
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
	out, err := prepare(c, m)
	if err != nil {
		return Ack{}, err
	}
	return p.send(ctx, out)
}

func (p *Publisher) backoff() pause.Backoff {
	return pause.Backoff{First: p.opts.RetryWait, Max: maxRetryWait}
}

func (p *Publisher) send(ctx context.Context, out *preparedMessage) (Ack, error) {
	ctx, cancel := context.WithTimeout(ctx, p.opts.Timeout)
	defer cancel()
	ack, err := retry(ctx, p.opts.AttemptTimeout, p.backoff(), func(ctx context.Context) (Ack, error) {
		reply, err := p.nc.RequestMsgWithContext(ctx, out.natsMsg(""))
		if err != nil {
			return Ack{}, fmt.Errorf("publish %s: %w", out.subject, err)
		}
		return out.parseAck(reply.Data)
	})
	if retryable(err) || errors.Is(err, context.Canceled) {
		out.lastErr = err
		return Ack{}, out.noAckError(ctx)
	}
	return ack, err
}

// preparedMessage is a validated, encoded message that can be sent repeatedly.
type preparedMessage struct {
	subject string
	id      string
	header  nats.Header
	data    []byte
	lastErr error // error of the last attempt
}

// prepare validates the message with the broadcaster's rules and generates an id if it has
// none.
func prepare(c status.ConversationID, m status.Message) (*preparedMessage, error) {
	return prepareForRun(c, m, nil)
}

// prepareForRun is like prepare, and adds the run's fields unless they are nil.
func prepareForRun(c status.ConversationID, m status.Message, run *runFields) (*preparedMessage, error) {
	if _, err := status.ParseConversationID(string(c)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	if _, err := status.ParseCategory(string(m.Category)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	data, err := encode(m)
	if err != nil {
		return nil, err
	}
	if run != nil {
		fields, _ := strictjson.Encode(run) // strings and numbers always encode
		data = append(append(fields[:len(fields)-1], ','), data[1:]...)
	}
	if _, err := status.Normalize(data, m.Category, time.Time{}); err != nil {
		return nil, err
	}
	out := &preparedMessage{subject: status.Subject(c, m.Category), id: m.ID, data: data}
	if out.id == "" {
		out.id = nuid.Next()
		out.header = nats.Header{status.HeaderMsgID: {out.id}}
	}
	return out, nil
}

func encode(m status.Message) ([]byte, error) {
	// encoding/json would silently replace invalid UTF-8.
	if !utf8.ValidString(m.Text) {
		return nil, status.ErrNotUTF8.Withf("text %s is not valid UTF-8: encode it as UTF-8", status.Quote(m.Text))
	}
	if !utf8.Valid(m.Metadata) {
		return nil, status.ErrNotUTF8.Withf("metadata is not valid UTF-8: encode it as UTF-8")
	}
	if len(m.Metadata) > 0 && !json.Valid(m.Metadata) {
		return nil, status.ErrNotJSON.Withf("metadata is not valid JSON: %s", status.Quote(string(m.Metadata)))
	}
	data, err := strictjson.Encode(m)
	if err != nil {
		return nil, status.ErrBadTimestamp.Withf("cannot encode the message as JSON: %v", err)
	}
	return data, nil
}

func (m *preparedMessage) natsMsg(reply string) *nats.Msg {
	return &nats.Msg{Subject: m.subject, Reply: reply, Header: m.header, Data: m.data}
}

// parseAck parses JetStream's reply, or a rejection by the broadcaster, which has the same
// format.
func (m *preparedMessage) parseAck(reply []byte) (Ack, error) {
	var a pubAck
	if err := json.Unmarshal(reply, &a); err != nil {
		return Ack{}, fmt.Errorf("publish %s: reply is not an acknowledgement: %w", m.subject, err)
	}
	if a.Error != nil {
		return Ack{}, fmt.Errorf("publish %s: %w", m.subject, a.Error)
	}
	if a.unjoined() {
		return Ack{}, fmt.Errorf("publish %s: %w", m.subject, status.ErrRunNotFound)
	}
	if a.Stream == "" {
		return Ack{}, fmt.Errorf("publish %s: reply is not an acknowledgement: it names no stream", m.subject)
	}
	return Ack{Stream: a.Stream, Sequence: a.Sequence, ID: m.id, Duplicate: a.Duplicate}, nil
}

// noAckError returns the error for a context that ended before any attempt succeeded.
func (m *preparedMessage) noAckError(ctx context.Context) error {
	if m.lastErr == nil || errors.Is(m.lastErr, ctx.Err()) {
		return fmt.Errorf("publish %s: no acknowledgement, id %q: %w", m.subject, m.id, ctx.Err())
	}
	return fmt.Errorf("publish %s: no acknowledgement, id %q: %w, last error: %w", m.subject, m.id, ctx.Err(), m.lastErr)
}

// retryable reports whether err is transient.
func retryable(err error) bool {
	if statusErr, ok := errors.AsType[*status.Error](err); ok {
		return statusErr.Retryable()
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrTimeout) ||
		errors.Is(err, nats.ErrNoResponders) || errors.Is(err, nats.ErrReconnectBufExceeded) || errors.Is(err, nats.ErrDisconnected)
}
