package webhooks

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// watchInterval is how often a node measures each spool.
const watchInterval = time.Second

// Stats describes one receiver. Backlog and OldestAge are the same on all nodes; the counters
// belong to this node.
type Stats struct {
	Receiver           string
	Backlog            uint64
	BacklogLimit       int64
	OldestAge          time.Duration // 0 if the spool is empty
	Delivered, Failed  uint64        // requests
	Expired, Displaced uint64        // dropped events: too old, or pushed out of a full spool
}

// Stats returns the statistics of each receiver, from memory. A nil Service has none.
func (s *Service) Stats() (all []Stats) {
	if s == nil {
		return nil
	}
	for _, sp := range s.spools {
		st := Stats{
			Receiver: sp.name, BacklogLimit: s.opts.Backlog,
			Delivered: sp.delivered.Load(), Failed: sp.failed.Load(), Expired: sp.expired.Load(), Displaced: sp.displaced.Load(),
		}
		sp.mu.Lock()
		st.Backlog = sp.size
		if !sp.oldest.IsZero() {
			st.OldestAge = max(time.Since(sp.oldest), 0)
		}
		sp.mu.Unlock()
		all = append(all, st)
	}
	return all
}

// LastDelivered returns when the receiver last accepted an event from this node, or zero.
func (s *Service) LastDelivered(receiver string) time.Time {
	for _, sp := range s.spools {
		if at := sp.lastDelivered.Load(); at != nil && sp.name == receiver {
			return *at
		}
	}
	return time.Time{}
}

// DeliveredUpTo returns a function that reads when the oldest event was stored that still awaits a
// receiver of any of the types. Without such an event, that is the current time. The function is
// nil if there is no such receiver.
func (s *Service) DeliveredUpTo(types ...string) func(context.Context) (time.Time, error) {
	spools := slices.DeleteFunc(slices.Clone(s.spools), func(sp *spool) bool { return !slices.ContainsFunc(types, sp.receiver.wants) })
	if len(spools) == 0 {
		return nil
	}
	return func(ctx context.Context) (time.Time, error) {
		upTo := time.Now()
		for _, sp := range spools {
			_, oldest, err := sp.measure(ctx)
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

// watch measures the spool until Stop. After an error the last values stay.
func (sp *spool) watch() {
	for ok := true; ok; ok = pause.For(sp.loops.Done(), watchInterval) {
		if size, oldest, err := sp.measure(sp.loops.Context()); err == nil {
			sp.mu.Lock()
			sp.size = size
			sp.oldest = oldest
			sp.mu.Unlock()
		}
	}
}

func (sp *spool) measure(ctx context.Context) (size uint64, oldest time.Time, err error) {
	first, err := sp.readOldest(ctx)
	if err != nil || first.Seq == 0 {
		return 0, time.Time{}, err
	}
	sizes, err := sp.sizes(ctx, sp.subject)
	return sizes[sp.subject], first.Time, err
}

// sizes returns the number of events on each subject that matches the filter.
func (s *Service) sizes(ctx context.Context, filter string) (map[string]uint64, error) {
	var info jetstream.StreamInfo
	err := s.api(ctx, "INFO", map[string]string{"subjects_filter": filter}, &info)
	return info.State.Subjects, err
}

// reportOrphans logs the spools of receivers that were removed, renamed, or given another URL.
func (s *Service) reportOrphans() {
	for ok := true; ok; ok = pause.For(s.loops.Done(), watchInterval) {
		sizes, err := s.sizes(s.loops.Context(), subjectPrefix+"*")
		if err != nil {
			continue
		}
		for subject, n := range sizes {
			if !slices.ContainsFunc(s.spools, func(sp *spool) bool { return sp.subject == subject }) {
				s.opts.Logger.Warn("webhooks are waiting for a receiver that this node does not have; to deliver them, give a receiver this name",
					"name", strings.TrimPrefix(subject, subjectPrefix), "events", n)
			}
		}
		return
	}
}
