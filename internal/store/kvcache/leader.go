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
	looksAtOnce    = 64
	looksPerSecond = 1000
	// lookTimeout is how long one question waits. One that a server takes with it when it
	// ends is asked again.
	lookTimeout = 700 * time.Millisecond
)

var errTooManyLooks = errors.New("too many lookups of unknown keys")

// leaderReader asks the one server that has the newest. Safe for concurrent use.
type leaderReader struct {
	nc      *nats.Conn
	subject string
	rate    *limit.Rate
	turns   chan struct{}

	mu    sync.Mutex       // guards lines and how many wait in each
	lines map[string]*line // by the subject that is asked for
}

// line is who asks for the same at the same time. An answer is everybody's who came before
// it was asked for: however many there are, two questions will do.
type line struct {
	waiting int
	turn    chan struct{} // who holds it may read and write what follows
	asked   time.Time
	answer  stored
}

func newLeaderReader(nc *nats.Conn, stream string) *leaderReader {
	return &leaderReader{
		nc: nc, subject: "$JS.API.STREAM.MSG.GET." + stream,
		rate:  limit.NewRate("looks", limit.Rule{Value: looksPerSecond}),
		turns: make(chan struct{}, looksAtOnce),
		lines: map[string]*line{},
	}
}

// stored is a message of the stream; Sequence is 0 when there is none.
type stored struct {
	Sequence uint64 `json:"seq"`
	Header   []byte `json:"hdrs"`
	Data     []byte `json:"data"`
}

// look is last for strangers.
func (l *leaderReader) look(ctx context.Context, subject string) (stored, error) {
	came := time.Now()
	q := l.enter(subject)
	defer l.leave(subject, q)
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
		return stored{}, ctx.Err()
	}
	if q.asked.After(came) {
		return q.answer, nil
	}
	if l.rate.Take(time.Now()).Refused() {
		return stored{}, errTooManyLooks
	}
	select {
	case l.turns <- struct{}{}:
		defer func() { <-l.turns }()
	case <-ctx.Done():
		return stored{}, errTooManyLooks
	}
	asked := time.Now()
	answer, err := l.last(ctx, subject)
	if err == nil {
		q.asked, q.answer = asked, answer
	}
	return answer, err
}

func (l *leaderReader) enter(subject string) *line {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.lines[subject]
	if q == nil {
		q = &line{turn: make(chan struct{}, 1)}
		l.lines[subject] = q
	}
	q.waiting++
	return q
}

func (l *leaderReader) leave(subject string, q *line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q.waiting--; q.waiting == 0 {
		delete(l.lines, subject)
	}
}

// last returns the last message of the subject, which may have wildcards. It asks until
// there is an answer, or ctx ends.
func (l *leaderReader) last(ctx context.Context, subject string) (stored, error) {
	question, err := json.Marshal(map[string]string{"last_by_subj": subject})
	if err != nil {
		return stored{}, err
	}
	return leader.Outlast(ctx, lookTimeout, func(ctx context.Context) (stored, error) {
		answer, err := l.nc.RequestWithContext(ctx, l.subject, question)
		if err != nil {
			return stored{}, err
		}
		return read(answer.Data)
	})
}

func read(answer []byte) (stored, error) {
	var a struct {
		Message stored              `json:"message"`
		Error   *jetstream.APIError `json:"error"`
	}
	err := json.Unmarshal(answer, &a)
	switch {
	case err != nil:
		return stored{}, err
	case a.Error != nil && a.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound:
		return stored{}, nil
	case a.Error != nil:
		return stored{}, a.Error
	}
	return a.Message, nil
}
