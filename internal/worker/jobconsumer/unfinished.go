package jobconsumer

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	checkInterval = 3 * time.Second
	// failTimeout limits the calls of FailJob in one check.
	failTimeout = 10 * time.Second
	// watchTime is how long a message is watched after it was due. Its run's queue timeout then remains.
	watchTime = time.Hour
)

// FailJob reports that a job's message will not return. After an error, it is called again later.
type FailJob func(context.Context) error

// unfinished watches the messages whose handlers have left a job unfinished, and fails the jobs of
// those that will not return. JetStream does not tell a worker when it drops a message.
type unfinished struct {
	source *source
	log    *slog.Logger
	wake   chan struct{}

	mu       sync.Mutex
	messages map[uint64]*watchedMessage // by stream sequence
}

// watchedMessage is replaced, and never changed.
type watchedMessage struct {
	delivery int
	isFinal  bool // it was acknowledged, terminated or exhausted
	until    time.Time
	jobs     map[string]FailJob
}

func newUnfinished(source *source, log *slog.Logger) *unfinished {
	return &unfinished{source: source, log: log, wake: make(chan struct{}, 1), messages: map[uint64]*watchedMessage{}}
}

// add takes a message that was settled with the action. It keeps the jobs of earlier deliveries,
// because this one's handler may have failed before it got to them.
func (u *unfinished) add(m *Message, action Action, wait time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	jobs := map[string]FailJob{}
	if earlier := u.messages[m.sequence]; earlier != nil {
		maps.Copy(jobs, earlier.jobs)
	}
	for name, fail := range m.jobs.Range {
		jobs[name.(string)] = fail.(FailJob)
	}
	maps.DeleteFunc(jobs, func(_ string, fail FailJob) bool { return fail == nil })
	if len(jobs) == 0 {
		delete(u.messages, m.sequence)
		return
	}
	watched := &watchedMessage{delivery: m.delivery, isFinal: !action.Redelivers(), until: time.Now().Add(wait + watchTime), jobs: jobs}
	u.messages[m.sequence] = watched
	if watched.isFinal {
		pause.Wake(u.wake)
	}
}

// watch checks the messages until stop is closed.
func (u *unfinished) watch(stop <-chan struct{}) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-u.wake:
		case <-ticker.C:
			if len(u.snapshot()) > 0 {
				_ = u.source.reread() // the next check tries again
			}
		}
		u.failLostJobs()
	}
}

func (u *unfinished) snapshot() map[uint64]*watchedMessage {
	u.mu.Lock()
	defer u.mu.Unlock()
	return maps.Clone(u.messages)
}

func (u *unfinished) failLostJobs() {
	ctx, cancel := context.WithTimeout(context.Background(), failTimeout)
	defer cancel()
	var lastErr error
	for sequence, m := range u.snapshot() {
		isDone := time.Now().After(m.until)
		if m.isFinal || !u.source.redelivers(m.delivery) || u.source.hasPassed(sequence) {
			if err := m.failJobs(ctx); err != nil {
				lastErr = err
			} else {
				isDone = true
			}
		}
		if isDone {
			u.remove(sequence, m)
		}
	}
	if lastErr != nil {
		u.log.Warn("cannot end the run of a job whose message will not return", "error", lastErr)
	}
}

func (m *watchedMessage) failJobs(ctx context.Context) error {
	for _, fail := range m.jobs {
		if err := fail(ctx); err != nil {
			return err
		}
	}
	return nil
}

// remove keeps a later delivery that has replaced m.
func (u *unfinished) remove(sequence uint64, m *watchedMessage) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.messages[sequence] == m {
		delete(u.messages, sequence)
	}
}
