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
	// looksAtOnce and looksPerSecond bound what strangers can cost the leader, who ask for
	// what is not there. It answers one in some 20 µs.
	maxConcurrentLookups = 64
	maxLookupsPerSecond  = 1000
	// lookTimeout is how long one question waits. One that a server takes with it when it
	// ends is asked again.
	lookupTimeout = 700 * time.Millisecond
)

var errTooManyLookups = errors.New("too many lookups of unknown keys")

// leaderReader asks the one server that has the newest. Safe for concurrent use.
type leaderReader struct {
	nc      *nats.Conn
	subject string
	rate    *limit.Rate
	slots   chan struct{}

	mu     sync.Mutex              // guards lines and how many wait in each
	groups map[string]*lookupGroup // by the subject that is asked for
}

// line is who asks for the same at the same time. An answer is everybody's who came before
// it was asked for: however many there are, two questions will do.
type lookupGroup struct {
	waiting int
	lock    chan struct{} // who holds it may read and write what follows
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

// stored is a message of the stream; Sequence is 0 when there is none.
type storedMessage struct {
	Sequence uint64 `json:"seq"`
	Header   []byte `json:"hdrs"`
	Data     []byte `json:"data"`
}

// look is last for strangers.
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
		q.sentAt, q.result = sentAt, reply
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
	if q.waiting--; q.waiting == 0 {
		delete(l.groups, subject)
	}
}

// last returns the last message of the subject, which may have wildcards. It asks until
// there is an answer, or ctx ends.
func (l *leaderReader) last(ctx context.Context, subject string) (storedMessage, error) {
	request, err := json.Marshal(map[string]string{"last_by_subj": subject})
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
