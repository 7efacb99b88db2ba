package kvcache

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

const (
	// maxConcurrentLookups and maxLookupsPerSecond limit the load that unauthenticated clients
	// can put on the leader by asking for unknown keys. A lookup takes the leader about 20 µs.
	maxConcurrentLookups = 64
	maxLookupsPerSecond  = 1000
	// lookupTimeout limits one attempt. A request that is lost when a server stops is sent
	// again.
	lookupTimeout = 700 * time.Millisecond
)

var errTooManyLookups = errors.New("too many lookups of unknown keys")

// leaderReader reads from the bucket's leader, which has the newest data. It is safe for
// concurrent use.
type leaderReader struct {
	nc      *nats.Conn
	subject string
	rate    *limit.Rate
	slots   chan struct{}

	mu     sync.Mutex              // guards groups and their waiting counts
	groups map[string]*lookupGroup // by requested subject
}

// lookupGroup coalesces concurrent lookups of one subject. A result is valid for every caller
// that arrived before its request was sent, so two requests serve any number of waiting
// callers.
type lookupGroup struct {
	waiting int
	lock    chan struct{} // semaphore that guards the fields below
	sentAt  time.Time
	result  storedMessage
}

func newLeaderReader(nc *nats.Conn, stream string) *leaderReader {
	return &leaderReader{
		nc: nc, subject: "$JS.API.STREAM.MSG.GET." + stream,
		rate:   limit.NewRate("looks", limit.Rule{Value: maxLookupsPerSecond}),
		slots:  make(chan struct{}, maxConcurrentLookups),
		groups: map[string]*lookupGroup{},
	}
}

// storedMessage is a message of the stream. Sequence is 0 if there is none.
type storedMessage struct {
	Subject  string `json:"subject"`
	Sequence uint64 `json:"seq"`
	Header   []byte `json:"hdrs"`
	Data     []byte `json:"data"`
}

// lookup is like last, but coalesced and rate-limited, because unauthenticated clients can
// trigger it.
func (l *leaderReader) lookup(ctx context.Context, subject string) (storedMessage, error) {
	arrived := time.Now()
	q := l.joinGroup(subject)
	defer l.leaveGroup(subject, q)
	select {
	case q.lock <- struct{}{}:
		defer func() { <-q.lock }()
	case <-ctx.Done():
		return storedMessage{}, ctx.Err()
	}
	if q.sentAt.After(arrived) {
		return q.result, nil
	}
	if l.rate.Take(time.Now()).Refused() {
		return storedMessage{}, errTooManyLookups
	}
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return storedMessage{}, errTooManyLookups
	}
	sentAt := time.Now()
	reply, err := l.last(ctx, subject)
	if err == nil {
		q.sentAt = sentAt
		q.result = reply
	}
	return reply, err
}

func (l *leaderReader) joinGroup(subject string) *lookupGroup {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.groups[subject]
	if q == nil {
		q = &lookupGroup{lock: make(chan struct{}, 1)}
		l.groups[subject] = q
	}
	q.waiting++
	return q
}

func (l *leaderReader) leaveGroup(subject string, q *lookupGroup) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q.waiting--
	if q.waiting == 0 {
		delete(l.groups, subject)
	}
}

// last returns the last message of the subject, which may have wildcards.
func (l *leaderReader) last(ctx context.Context, subject string) (storedMessage, error) {
	return l.get(ctx, map[string]any{"last_by_subj": subject})
}

// next returns the subject's first message after a sequence.
func (l *leaderReader) next(ctx context.Context, subject string, after uint64) (storedMessage, error) {
	return l.get(ctx, map[string]any{"next_by_subj": subject, "seq": after + 1})
}

// get retries until it gets a reply or ctx ends.
func (l *leaderReader) get(ctx context.Context, query map[string]any) (storedMessage, error) {
	request, err := json.Marshal(query)
	if err != nil {
		return storedMessage{}, err
	}
	return leader.RetryDuringElection(ctx, lookupTimeout, func(ctx context.Context) (storedMessage, error) {
		reply, err := l.nc.RequestWithContext(ctx, l.subject, request)
		if err != nil {
			return storedMessage{}, err
		}
		return parseStoredMessage(reply.Data)
	})
}

func parseStoredMessage(reply []byte) (storedMessage, error) {
	var a struct {
		Message storedMessage       `json:"message"`
		Error   *jetstream.APIError `json:"error"`
	}
	err := json.Unmarshal(reply, &a)
	switch {
	case err != nil:
		return storedMessage{}, err
	case a.Error != nil && a.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound:
		return storedMessage{}, nil
	case a.Error != nil:
		return storedMessage{}, a.Error
	}
	return a.Message, nil
}
