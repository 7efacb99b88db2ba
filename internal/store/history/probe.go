package history

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// The server reports the sequence of a multi_last only if something matches, and a separate
// request might reach a replica that is further ahead. So if nothing matches, the request is
// repeated with the subject of an arbitrary stored message added as a probe.

const (
	// probeAttempts limits the search for a probe, each of which may be dropped before it is used.
	probeAttempts = 3
	// probeTTL is how long later reads use a probe from their first request. An older one might
	// lie in a block that the server would have to load for it.
	probeTTL = time.Second
)

// probe is only a hint for the choice of a request. Every result comes from that request's reply.
type probe struct {
	subject string // "" if the stream was empty
	foundAt time.Time
}

// lastOfEachWithSequence is like lastOfEach, but sets UpToSequence even if the subjects have no
// messages.
func (r *Reader) lastOfEachWithSequence(ctx context.Context, subjects []string, from uint64) (Snapshot, error) {
	if p := r.probe.Load(); p != nil && time.Since(p.foundAt) < probeTTL {
		s, ok, err := r.lastWithProbe(ctx, subjects, from, p)
		canFallBack := err == nil || errors.Is(err, ErrTooManySubjects) || errors.Is(err, ErrUnavailable)
		if ok || !canFallBack {
			return s, err
		}
		r.probe.CompareAndSwap(p, nil)
	}
	s, err := r.lastOfEach(ctx, subjects, from)
	if err != nil || s.UpToSequence > 0 {
		return s, err
	}
	for range probeAttempts {
		p, err := r.findProbe(ctx)
		if err != nil {
			return Snapshot{}, err
		}
		s, ok, err := r.lastWithProbe(ctx, subjects, from, p)
		if ok {
			r.probe.Store(p)
		}
		if ok || err != nil {
			return s, err
		}
	}
	return Snapshot{}, ErrReadFailed
}

// lastWithProbe makes one read. ok is false after an error, or if the probe is outdated: its
// messages were dropped, or the stream is no longer empty.
func (r *Reader) lastWithProbe(ctx context.Context, subjects []string, from uint64, p *probe) (s Snapshot, ok bool, err error) {
	if p.subject == "" {
		state, err := r.streamState(ctx, "")
		if err != nil || state.messages > 0 {
			return Snapshot{}, false, err
		}
		return Snapshot{UpToSequence: state.last}, true, nil // the stream is empty up to its last sequence
	}
	if matches(subjects, p.subject) {
		s, err = r.lastOfEach(ctx, subjects, from)
	} else {
		s, err = r.lastOfEach(ctx, append(slices.Clip(subjects), p.subject), from)
		s.Messages = slices.DeleteFunc(s.Messages, func(m Message) bool { return m.Subject == p.subject })
	}
	return s, s.UpToSequence > 0, err
}

// findProbe takes the newest message of the stream, or, if that one was deleted, the oldest.
func (r *Reader) findProbe(ctx context.Context) (*probe, error) {
	m, found, err := r.getOne(ctx, request{LastFor: ">"})
	if !found && err == nil {
		m, _, err = r.getOne(ctx, request{Seq: 1, NextFor: ">"})
	}
	return &probe{m.Subject, time.Now()}, err
}

func matches(patterns []string, subject string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return natsproto.Matches(p, subject) })
}
