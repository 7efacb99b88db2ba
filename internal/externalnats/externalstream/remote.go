package externalstream

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	// apiTimeout limits the wait for the other system's JetStream, apart from the transfer of a message.
	apiTimeout = 5 * time.Second
	// transferTimeout limits the transfer of what is already on its way. A dead connection ends it sooner.
	transferTimeout = 10 * time.Minute
)

// remote is the other stream, as it can be read without a consumer. It is safe for concurrent use.
type remote struct {
	nc    *nats.Conn
	opts  Options
	clock *remoteClock
	info  *atomic.Pointer[jetstream.StreamInfo] // nil until the stream was found
}

func (r remote) apiSubject(operation string) string {
	if r.opts.Domain == "" {
		return jetstream.DefaultAPIPrefix + operation
	}
	return "$JS." + r.opts.Domain + ".API." + operation
}

// JetStream returns a client for the JetStream of a domain, which may be empty.
func JetStream(nc *nats.Conn, domain string) (jetstream.JetStream, error) {
	if domain == "" {
		return jetstream.New(nc)
	}
	return jetstream.NewWithDomain(nc, domain)
}

func (r remote) findStream(ctx context.Context) (jetstream.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	js, err := JetStream(r.nc, r.opts.Domain)
	if err != nil {
		return nil, err
	}
	askedAt := time.Now()
	stream, err := js.Stream(ctx, r.opts.Stream)
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return nil, fmt.Errorf("it does not exist: create it with the subjects %s", r.opts.Prefix.Subjects())
	case errors.Is(err, nats.ErrNoResponders):
		return nil, errors.New("JetStream is not enabled for this user's account, or is in another domain: see external_nats.jetstream_domain")
	case err != nil:
		return nil, err
	}
	r.clock.compare(askedAt, stream.CachedInfo().TimeStamp)
	r.info.Store(stream.CachedInfo())
	return stream, nil
}

func (r remote) findConsumer(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	js, err := JetStream(r.nc, r.opts.Domain)
	if err != nil {
		return nil, err
	}
	durable, err := js.Consumer(ctx, r.opts.Stream, r.opts.Consumer)
	if err != nil {
		return nil, err
	}
	return durable.CachedInfo(), nil
}

// hasUnread reports whether a consumer has messages after a sequence.
func hasUnread(info *jetstream.ConsumerInfo, passed uint64) bool {
	return info.NumPending > 0 || (info.NumAckPending > 0 && info.Delivered.Stream > passed)
}

// awaitTransfer returns when everything that their server had sent has arrived.
func (r remote) awaitTransfer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	return r.nc.FlushWithContext(ctx)
}

// request waits for longer than apiTimeout only while the connection is busy.
func (r remote) request(ctx context.Context, subject string, body []byte) (*nats.Msg, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := time.AfterFunc(apiTimeout, func() { cancel(cmp.Or(r.awaitTransfer(ctx), context.DeadlineExceeded)) })
	defer timeout.Stop()
	reply, err := r.nc.RequestWithContext(ctx, subject, body)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return reply, nil
}

type query struct {
	Seq  uint64 `json:"seq,omitempty"`
	Next string `json:"next_by_subj,omitempty"`
	Last string `json:"last_by_subj,omitempty"`
}

// fetch returns one message, or nil if there is none. Stream.GetMsg would accept the reply of a replica
// that lags. See leaf.go before fetching a message whose size is unknown.
func (r remote) fetch(ctx context.Context, q query) (*message, error) {
	body, _ := json.Marshal(q) // it always encodes
	reply, err := r.request(ctx, r.apiSubject("STREAM.MSG.GET."+r.opts.Stream), body)
	if err != nil {
		return nil, err
	}
	var result struct {
		Error   *jetstream.APIError
		Message struct {
			Subject    string
			Seq        uint64
			Hdrs, Data []byte
			Time       time.Time
		}
	}
	if err := json.Unmarshal(reply.Data, &result); err != nil {
		return nil, err
	}
	if result.Error != nil {
		if code := result.Error.ErrorCode; code == jetstream.JSErrCodeMessageNotFound || code == jetstream.JSErrCodeStreamNotFound {
			return nil, nil
		}
		return nil, result.Error
	}
	stored := result.Message
	m := &nats.Msg{Subject: stored.Subject, Data: stored.Data}
	if len(stored.Hdrs) > 0 {
		m.Header, _ = nats.DecodeHeadersMsg(stored.Hdrs) // a delivery has no header either, if it is malformed
	}
	return r.newMessage(m, stored.Seq, stored.Time), nil
}

// fetchLastSequence returns 0 if the stream has no message on the subjects.
func (r remote) fetchLastSequence(ctx context.Context, subjects string) (uint64, error) {
	last, err := r.fetch(ctx, query{Last: subjects})
	if last == nil {
		return 0, err
	}
	return last.position.seq, nil
}

func (r remote) newMessage(m *nats.Msg, seq uint64, storedAt time.Time) *message {
	c, category, _ := r.opts.Prefix.Split(m.Subject) // checkSubject rejects empty ones
	return &message{
		Msg:          m,
		position:     position{r.opts.Stream, seq, storedAt.UnixNano()},
		publishedAt:  r.clock.local(storedAt),
		conversation: c,
		category:     category,
	}
}

// remoteClock converts the other system's times. It is safe for concurrent use.
type remoteClock struct {
	skew atomic.Pointer[time.Duration] // by which this node is ahead, or up to a round trip more; nil if unknown
}

// compare takes the time in a reply that has just arrived. A slow reply does not replace a closer estimate.
func (c *remoteClock) compare(askedAt, theirs time.Time) {
	if theirs.IsZero() {
		return
	}
	most := time.Since(theirs)
	if known := c.skew.Load(); known == nil || *known > most || *known < askedAt.Sub(theirs) {
		c.skew.Store(&most)
	}
}

func (c *remoteClock) local(theirs time.Time) time.Time {
	if skew := c.skew.Load(); skew != nil {
		return theirs.Add(*skew)
	}
	return theirs
}
