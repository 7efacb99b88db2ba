package webhooks

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// watchInterval is how often a node measures each backlog.
const watchInterval = time.Second

// Stats describes one receiver. Backlog and OldestAge are the same on all nodes; the counters
// belong to this node.
type Stats struct {
	Receiver           string
	Backlog            uint64
	BacklogLimit       int64
	OldestAge          time.Duration // 0 if the backlog is empty
	Delivered, Failed  uint64        // requests
	Expired, Displaced uint64        // dropped events: too old, or pushed out of a full backlog
}

// Stats returns the statistics of each receiver, from memory. A nil Service has none.
func (s *Service) Stats() (all []Stats) {
	if s == nil {
		return nil
	}
	for _, b := range s.backlogs {
		st := Stats{
			Receiver: b.name, BacklogLimit: s.opts.Backlog,
			Delivered: b.delivered.Load(), Failed: b.failed.Load(), Expired: b.expired.Load(), Displaced: b.displaced.Load(),
		}
		b.mu.Lock()
		st.Backlog = b.size
		if !b.oldest.IsZero() {
			st.OldestAge = max(time.Since(b.oldest), 0)
		}
		b.mu.Unlock()
		all = append(all, st)
	}
	return all
}

// LastDelivered returns when the receiver last accepted an event from this node, or zero.
func (s *Service) LastDelivered(receiver string) time.Time {
	for _, b := range s.backlogs {
		if at := b.lastDelivered.Load(); at != nil && b.name == receiver {
			return *at
		}
	}
	return time.Time{}
}

// DeliveredUpTo returns a function that reads when the oldest event was stored that still awaits a
// receiver of any of the types. Without such an event, that is the current time. The function is
// nil if there is no such receiver.
func (s *Service) DeliveredUpTo(types ...string) func(context.Context) (time.Time, error) {
	backlogs := slices.DeleteFunc(slices.Clone(s.backlogs), func(b *backlog) bool { return !slices.ContainsFunc(types, b.receiver.wants) })
	if len(backlogs) == 0 {
		return nil
	}
	return func(ctx context.Context) (time.Time, error) {
		upTo := time.Now()
		for _, b := range backlogs {
			_, oldest, err := b.measure(ctx)
			if err != nil {
				return time.Time{}, err
			}
			if !oldest.IsZero() && oldest.Before(upTo) {
				upTo = oldest
			}
		}
		return upTo, nil
	}
}

// watch measures the backlog until Stop. After an error the last values stay.
func (b *backlog) watch() {
	for ok := true; ok; ok = pause.For(b.loops.Done(), watchInterval) {
		if size, oldest, err := b.measure(b.loops.Context()); err == nil {
			b.mu.Lock()
			b.size = size
			b.oldest = oldest
			b.mu.Unlock()
		}
	}
}

func (b *backlog) measure(ctx context.Context) (size uint64, oldest time.Time, err error) {
	var first struct{ Message struct{ Time time.Time } }
	err = b.api(ctx, "MSG.GET", map[string]any{"seq": 1, "next_by_subj": b.subject}, &first)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return 0, time.Time{}, nil
	} else if err != nil {
		return 0, time.Time{}, err
	}
	sizes, err := b.sizes(ctx, b.subject)
	return sizes[b.subject], first.Message.Time, err
}

// sizes returns the number of events on each subject that matches the filter.
func (s *Service) sizes(ctx context.Context, filter string) (map[string]uint64, error) {
	var info jetstream.StreamInfo
	err := s.api(ctx, "INFO", map[string]string{"subjects_filter": filter}, &info)
	return info.State.Subjects, err
}

// reportOrphans logs the backlogs of receivers that were removed, renamed, or given another URL.
func (s *Service) reportOrphans() {
	for ok := true; ok; ok = pause.For(s.loops.Done(), watchInterval) {
		sizes, err := s.sizes(s.loops.Context(), subjectPrefix+"*")
		if err != nil {
			continue
		}
		for subject, n := range sizes {
			if !slices.ContainsFunc(s.backlogs, func(b *backlog) bool { return b.subject == subject }) {
				s.opts.Logger.Warn("webhooks are waiting for a receiver that this node does not have; to deliver them, give a receiver this name",
					"name", strings.TrimPrefix(subject, subjectPrefix), "events", n)
			}
		}
		return
	}
}
