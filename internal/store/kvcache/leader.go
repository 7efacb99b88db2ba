package kvcache

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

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
	nc     *nats.Conn
	stream string
	rate   *limit.Rate
	slots  chan struct{}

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
	result  leader.Message
}

func newLeaderReader(nc *nats.Conn, stream string) *leaderReader {
	return &leaderReader{
		nc: nc, stream: stream,
		rate:   limit.NewRate("looks", limit.Rule{Value: maxLookupsPerSecond}),
		slots:  make(chan struct{}, maxConcurrentLookups),
		groups: map[string]*lookupGroup{},
	}
}

// lookup is like last, but coalesced and rate-limited, because unauthenticated clients can
// trigger it.
func (l *leaderReader) lookup(ctx context.Context, subject string) (leader.Message, error) {
	arrived := time.Now()
	q := l.joinGroup(subject)
	defer l.leaveGroup(subject, q)
	select {
	case q.lock <- struct{}{}:
		defer func() { <-q.lock }()
	case <-ctx.Done():
		return leader.Message{}, ctx.Err()
	}
	if q.sentAt.After(arrived) {
		return q.result, nil
	}
	if l.rate.Take(time.Now()).Refused() {
		return leader.Message{}, errTooManyLookups
	}
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return leader.Message{}, errTooManyLookups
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
func (l *leaderReader) last(ctx context.Context, subject string) (leader.Message, error) {
	return l.get(ctx, leader.Query{LastOf: subject})
}

// next returns the subject's first message after a sequence.
func (l *leaderReader) next(ctx context.Context, subject string, after uint64) (leader.Message, error) {
	return l.get(ctx, leader.Query{NextOf: subject, Sequence: after + 1})
}

// get retries until it gets a reply or ctx ends.
func (l *leaderReader) get(ctx context.Context, query leader.Query) (leader.Message, error) {
	return leader.RetryDuringElection(ctx, lookupTimeout, func(ctx context.Context) (leader.Message, error) {
		return leader.GetMessage(ctx, l.nc, l.stream, query)
	})
}
