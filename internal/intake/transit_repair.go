package intake

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

const (
	// watchInterval is how often transit looks for missing replies, while it has statuses.
	watchInterval = 100 * time.Millisecond
	// replyTimeout is how long a lane waits for a reply before it is in doubt.
	replyTimeout = 2 * time.Second
	// maxRequestTime is how long a request stays in transit. Its publisher has usually given up long before.
	maxRequestTime = 30 * time.Second
	// idLifetime is how long the stream certainly remembers a message id: half of its duplicate window.
	idLifetime = time.Minute
)

var errTransitFull = errors.New("too many statuses wait for the stream's reply")

// watch repairs the lanes whose replies are missing, until transit stops.
func (t *transit) watch() {
	for {
		select {
		case <-t.hasWork:
		case <-t.tasks.Done():
			return
		}
		for t.bytes.Load() > 0 && pause.For(t.tasks.Done(), watchInterval) {
			t.failRequests(time.Now().Add(-maxRequestTime), errUnacknowledged)
			if lanes := t.takeDoubtful(); lanes != nil {
				t.repair(t.tasks.Context(), lanes)
				t.giveBack(lanes)
			}
		}
	}
}

func (t *transit) doubt(l *lane) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l.isInDoubt = true
}

// doubtAll saves the wait for replyTimeout when replies are known to be lost.
func (t *transit) doubtAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.lanes {
		l.isInDoubt = l.isInDoubt || l.unanswered > 0
	}
}

// takeDoubtful returns the lanes that are in doubt, for repair and then giveBack.
func (t *transit) takeDoubtful() (lanes []*lane) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isOverdue := func(p *passage) bool { return p.isKept && p.isOut && time.Since(p.sentAt) > replyTimeout }
	for _, l := range t.lanes {
		l.isInDoubt = l.isInDoubt || slices.ContainsFunc(l.flight, isOverdue)
		if l.isInDoubt && !l.isTaken && l.writer == nil {
			l.isTaken = true
			lanes = append(lanes, l)
		}
	}
	return lanes
}

// repair lets lanes continue with their first status that is not stored. If it cannot tell which that
// is, or which conversations were deleted meanwhile, they stay in doubt.
func (t *transit) repair(ctx context.Context, lanes []*lane) {
	s := t.service
	isDown := s.receiver.outage() != nil
	t.noteWait(lanes, isDown)
	if isDown || t.probe(ctx) != nil {
		return
	}
	limited, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	if _, err := s.deps.Deletions(limited); err != nil { // the directory has their generations now
		return
	}
	for _, l := range lanes {
		if err := t.settleStored(ctx, l); err != nil {
			s.opts.Logger.Warn("failed to find out which statuses are stored", "conversation", string(l.conversation), "error", err)
			return
		}
		t.resume(l)
	}
}

// noteWait keeps the workers whose statuses wait in the lanes from counting as silent.
func (t *transit) noteWait(lanes []*lane, isDown bool) {
	var waiting []*passage
	t.mu.Lock()
	for _, l := range lanes {
		if isDown {
			l.refusedSince = time.Time{}
		}
		for p := range l.all {
			if p.namesRun && !p.isSettled && p.delay == nil {
				waiting = append(waiting, p)
			}
		}
	}
	t.mu.Unlock()
	for _, p := range waiting {
		d := t.service.beginDelay(p.Conversation, p.Category, p.published().Data)
		t.mu.Lock()
		p.delay = d
		if p.isSettled {
			t.afterwards = append(t.afterwards, d.end)
		}
		t.unlock()
	}
}

// probe returns when the stream's leader has handled everything that reached it from this node.
func (t *transit) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	_, err := t.service.nc.RequestMsgWithContext(ctx, &nats.Msg{Subject: status.IngestSubject("_", "_"), Header: probeHeader.Map()})
	return err
}

// settleStored settles the passages of a lane that are stored without a reply, unless the stream would recognize
// their repeats. A single server's statuses have no id, and an id is forgotten during a long outage.
func (t *transit) settleStored(ctx context.Context, l *lane) error {
	search := storedSearch{nc: t.service.nc, isClustered: t.service.opts.Clustered}
	t.mu.Lock()
	for p := range l.all {
		if p.sequence > 0 { // a reply can arrive although those before it were lost
			search.taken = append(search.taken, p.sequence)
		}
		isUnknown := p.isKept && !p.isSettled && (p.isOut || p.mayBeStored)
		if isUnknown && (!search.isClustered || time.Since(p.firstSentAt) > idLifetime) {
			search.add(p)
		}
	}
	t.mu.Unlock()
	return search.run(ctx, func(p *passage, sequence uint64) {
		t.mu.Lock()
		defer t.unlock()
		if !p.isSettled {
			t.storedLocked(p, ingest.Ack{Sequence: sequence})
		}
	})
}

// resume gives up the replies that a lane lacks.
func (t *transit) resume(l *lane) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l.giveUpReplies()
	l.isInDoubt = false
	l.repairedAt = time.Now()
}
