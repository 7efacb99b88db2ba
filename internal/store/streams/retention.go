package streams

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/internal/store/history"
)

// Retention limits the status stream. The oldest messages are dropped first, unless the Trimmer has made space.
type Retention struct {
	MaxAge        time.Duration // at least 1 s
	MaxBytes      int64         // for the whole stream on disk; at least 1 MiB
	MaxPerSubject int64         // messages per conversation and category; 0 for no limit
}

// String formats the limits with their names in statuswire.conf.
func (r Retention) String() string {
	return fmt.Sprintf("max_age %v, max_bytes %d, max_per_subject %d", r.MaxAge, r.MaxBytes, r.MaxPerSubject)
}

// loss describes the messages that lower limits would drop from STATUS.
type loss struct {
	before  jetstream.StreamState
	byLimit []string // as in ShrinkError; empty if nothing is dropped
}

// EnsureStatusStream creates or updates the status stream, with the limits in next and the
// other settings in config. reads must be allowed to read the stream. It returns a *ShrinkError
// if a lower limit would drop messages and AllowShrink is false.
//
// The check misses messages that expire between the check and the update, or that another node
// stores in that time. The new limits would drop those a moment later anyway. A standalone
// server stores nothing until its streams are set up.
func (p *Provisioner) EnsureStatusStream(ctx context.Context, js jetstream.JetStream, reads *nats.Conn, config jetstream.StreamConfig, next Retention) (Result, error) {
	existing, err := find(ctx, js, config.Name)
	if err != nil {
		return Result{}, fmt.Errorf("cannot get info for stream %s: %w", config.Name, err)
	}
	var lost loss
	var marks map[string]history.TruncationMark
	if existing != nil {
		if p.Clustered && !p.AllowShrink {
			next = p.keepHigherLimits(config.Name, limitsOf(existing.Config), next)
		}
		lost, err = p.losses(ctx, js, reads, existing, next)
		if err == nil && isLower(existing.Config.MaxMsgsPerSubject, next.MaxPerSubject) {
			marks, err = marksOfFullSubjects(ctx, js, reads, existing.Config)
		}
		if err != nil {
			return Result{}, fmt.Errorf("stream %s: %w", config.Name, err)
		}
	}
	config.MaxAge = next.MaxAge
	config.MaxBytes = next.MaxBytes
	config.MaxMsgsPerSubject = next.MaxPerSubject
	if next.MaxAge > 0 {
		config.Duplicates = min(config.Duplicates, next.MaxAge)
	}
	result, err := p.ensure(ctx, js, config.Name, func(ctx context.Context, replicas int) error {
		// The metadata has the epoch, which another node may change between two attempts.
		current, err := find(ctx, js, config.Name)
		if err != nil {
			return err
		}
		config.Replicas = replicas
		if current != nil {
			config.Metadata = keepEvidence(current, next, marks)
		}
		_, err = js.CreateOrUpdateStream(ctx, config)
		return err
	})
	if err != nil {
		return result, err
	}
	return result, p.logDropped(ctx, js, config.Name, lost)
}

// keepHigherLimits keeps the stream's limit wherever this node's is lower, because this node's
// configuration may be outdated.
func (p *Provisioner) keepHigherLimits(stream string, old, next Retention) Retention {
	kept := next
	if isLower(next.MaxAge, old.MaxAge) {
		kept.MaxAge = old.MaxAge
	}
	if isLower(next.MaxBytes, old.MaxBytes) {
		kept.MaxBytes = old.MaxBytes
	}
	if isLower(next.MaxPerSubject, old.MaxPerSubject) {
		kept.MaxPerSubject = old.MaxPerSubject
	}
	if kept != next {
		p.Logger.Warn("this node's retention limits are lower than the cluster's, which stay in effect; to lower them, give all nodes the same settings and start the last one with --allow-shrink",
			"stream", stream, "here", next.String(), "cluster", kept.String())
	}
	return kept
}

// losses computes what the new limits would drop from the stream.
func (p *Provisioner) losses(ctx context.Context, js jetstream.JetStream, reads *nats.Conn, existing *jetstream.StreamInfo, next Retention) (loss, error) {
	old := limitsOf(existing.Config)
	lost := loss{before: existing.State}
	if isLower(next.MaxBytes, old.MaxBytes) {
		lost.add(lossOfBytes(existing.State, next.MaxBytes))
	}
	if isLower(next.MaxPerSubject, old.MaxPerSubject) {
		all, err := countSubjects(ctx, js, existing.Config.Name)
		if err != nil {
			return loss{}, err
		}
		lost.add(lossPerSubject(all, next.MaxPerSubject))
	}
	if cutoff := time.Now().Add(-next.MaxAge); isLower(next.MaxAge, old.MaxAge) && tooOld(existing.State, cutoff) {
		var kept uint64
		err := retry(ctx, func(ctx context.Context) (err error) {
			kept, err = countSince(ctx, reads, existing.Config.Name, cutoff)
			return err
		})
		if err != nil {
			return loss{}, err
		}
		lost.add(lossOfAge(existing.State, next.MaxAge, kept))
	}
	if len(lost.byLimit) > 0 && !p.AllowShrink {
		return loss{}, &ShrinkError{Losses: lost.byLimit}
	}
	return lost, nil
}

func (l *loss) add(text string) {
	if text != "" {
		l.byLimit = append(l.byLimit, text)
	}
}

func limitsOf(c jetstream.StreamConfig) Retention {
	return Retention{MaxAge: c.MaxAge, MaxBytes: c.MaxBytes, MaxPerSubject: max(c.MaxMsgsPerSubject, 0)}
}

// isLower reports whether next is a stricter limit than old. Zero or less means no limit.
func isLower[N time.Duration | int64](next, old N) bool {
	return next > 0 && (old <= 0 || next < old)
}

func lossOfBytes(s jetstream.StreamState, limit int64) string {
	if s.Bytes <= uint64(limit) {
		return ""
	}
	return fmt.Sprintf("max_bytes %d: %d bytes are stored, and the oldest %d would be deleted", limit, s.Bytes, s.Bytes-uint64(limit))
}

func lossPerSubject(s jetstream.StreamState, limit int64) string {
	var dropped, subjects, largest uint64
	for _, stored := range s.Subjects {
		if stored > uint64(limit) {
			dropped += stored - uint64(limit)
			subjects++
			largest = max(largest, stored)
		}
	}
	if dropped == 0 {
		return ""
	}
	return fmt.Sprintf("max_per_subject %d: %d of %d stored statuses would be deleted from %d subjects, the largest of which has %d",
		limit, dropped, s.Msgs, subjects, largest)
}

// tooOld reports whether the oldest message would expire. As in nats-server, a message exactly
// at the cutoff does.
func tooOld(s jetstream.StreamState, cutoff time.Time) bool {
	return s.Msgs > 0 && !s.FirstTime.After(cutoff)
}

func lossOfAge(s jetstream.StreamState, limit time.Duration, kept uint64) string {
	if kept >= s.Msgs {
		return "" // already expired
	}
	return fmt.Sprintf("max_age %v: %d of %d stored statuses are older and would be deleted; the oldest is from %s",
		limit, s.Msgs-kept, s.Msgs, s.FirstTime.UTC().Format(time.RFC3339))
}

// countSince returns the number of stored statuses that are newer than the cutoff.
func countSince(ctx context.Context, reads *nats.Conn, stream string, cutoff time.Time) (n uint64, err error) {
	req := directget.Request{StartTime: cutoff.Add(1).UTC(), NextFor: ">", Batch: 1}
	end, err := directget.Get(ctx, reads, stream, req, func(directget.Message) { n++ })
	return n + end.Pending, err
}

// logDropped logs how many statuses the update dropped. The server drops them before it
// replies, except for those that expired in the last 100 ms, by which its clock for ages may
// lag (nats-server 2.15.2, server/ats). Those go a moment later.
func (p *Provisioner) logDropped(ctx context.Context, js jetstream.JetStream, name string, lost loss) error {
	if len(lost.byLimit) == 0 {
		return nil
	}
	return retry(ctx, func(ctx context.Context) error {
		stream, err := js.Stream(ctx, name)
		if err != nil {
			return err
		}
		now := stream.CachedInfo().State
		added := now.LastSeq - lost.before.LastSeq
		p.Logger.Warn("lower retention limits deleted stored statuses", "statuses", lost.before.Msgs+added-now.Msgs,
			"left", now.Msgs, "limits", strings.Join(lost.byLimit, "; "))
		return nil
	})
}

// ShrinkError reports that lowered limits would drop stored statuses.
type ShrinkError struct {
	Losses []string // one per limit: its name, its value and what would be dropped
}

// Error lists every limit that would drop statuses.
func (e *ShrinkError) Error() string {
	return "retention would drop stored statuses: " + strings.Join(e.Losses, "; ")
}
