package jobconsumer

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const (
	infoTimeout = 5 * time.Second
	// maxReadingAge limits how far two clocks can drift apart unnoticed.
	maxReadingAge = time.Minute
)

// source is a consumer with its last known state. An operator can change or delete it at any time.
type source struct {
	consumer  jetstream.Consumer
	info      atomic.Pointer[jetstream.ConsumerInfo]
	infoAt    atomic.Pointer[reading]
	isDeleted atomic.Bool
}

// reading has the clocks of JetStream and of this process at about the same moment.
type reading struct{ remote, local time.Time }

func (s *source) config() jetstream.ConsumerConfig { return s.info.Load().Config }

// reread updates the state, also during a shutdown. After a reply, the server has received all that was
// sent on the consumer's connection before.
func (s *source) reread() error {
	ctx, cancel := context.WithTimeout(context.Background(), infoTimeout)
	defer cancel()
	info, err := s.consumer.Info(ctx)
	switch {
	case err == nil:
		s.info.Store(info)
		s.infoAt.Store(&reading{info.TimeStamp, time.Now()})
		s.isDeleted.Store(false)
	case isDeletion(err):
		s.isDeleted.Store(true)
	}
	return err
}

// compareClocks keeps localTime exact.
func (s *source) compareClocks() {
	if at := s.infoAt.Load(); at == nil || time.Since(at.local) > maxReadingAge {
		_ = s.reread() // otherwise the last reading applies
	}
}

// localTime converts a time of JetStream's clock. The result is late by the delay of a reply, but never
// early, so a job that was enqueued after a deletion does not seem older than that.
func (s *source) localTime(remote time.Time) time.Time {
	at := s.infoAt.Load()
	if at == nil || at.remote.IsZero() {
		return remote
	}
	return at.local.Add(remote.Sub(at.remote))
}

func isDeletion(err error) bool {
	return errors.Is(err, jetstream.ErrConsumerNotFound) || errors.Is(err, jetstream.ErrStreamNotFound)
}

// redelivers reports whether another delivery can follow the one with the number.
func (s *source) redelivers(delivery int) bool {
	limit := s.config().MaxDeliver
	isLast := limit > 0 && delivery >= limit
	return !isLast && !s.isDeleted.Load()
}

// hasPassed reports whether the consumer is done with all messages up to a sequence. It may have given
// them up, or the stream may have removed them.
func (s *source) hasPassed(sequence uint64) bool { return sequence <= s.info.Load().AckFloor.Stream }
