package bench

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

const (
	fullSubject     = 10_000 // retention.max_per_subject
	fullStatusBytes = 600
)

// fullLoad is the workload of fullSubjects. Tests reduce it.
var fullLoad = struct{ conversations, rate, seconds int }{100, 1000, 15}

// fillSubjects publishes each statuses to one conversation after another, so that the oldest status
// of every conversation is in another part of the store.
func fillSubjects(ctx context.Context, s server, conversations, each int) (err error) {
	payload := padStatus(appendStatus(nil, 0, 0), fullStatusBytes, 0)
	for i := 0; i < conversations*each && err == nil; i++ {
		err = cmp.Or(s.publish(i/each, payload), ctx.Err())
	}
	return cmp.Or(err, s.flush(ctx))
}

// fullSubjects compares subjects in which each new status removes an old one with subjects that have room.
func (r *costRow) fullSubjects(ctx context.Context) error {
	for _, stored := range []int{fullSubject / 20, fullSubject} {
		s, err := r.startWithConversations(ctx, fmt.Sprintf("retention { max_per_subject: %d }\n", fullSubject), fullLoad.conversations)
		if err != nil {
			return err
		}
		err = fillSubjects(ctx, s, fullLoad.conversations, stored)
		s.close()
		if err := cmp.Or(err, s.launch()); err != nil {
			return err
		}
		waits := make([]time.Duration, fullLoad.rate*fullLoad.seconds)
		var peak int
		used, err := s.child.measure(func() (err error) {
			peak, err = s.child.peakRSS(func() error { return s.timeAcknowledgements(ctx, waits) })
			return err
		})
		s.close()
		if err != nil {
			return err
		}
		r.costs = append(r.costs, Cost{
			fmt.Sprintf("%d statuses/s to %d conversations with %d stored each", fullLoad.rate, fullLoad.conversations, stored), "acknowledgement (p99); peak memory; CPU", r.server,
			fmt.Sprintf("%.1f ms; %d MiB; %.1f s", millis(summarize(waits).p99), peak>>20, used.cpu.Seconds()),
		})
	}
	return nil
}

// timeAcknowledgements publishes one status for each element of waits, without waiting for the previous one.
func (s *statuswireServer) timeAcknowledgements(ctx context.Context, waits []time.Duration) error {
	payload := padStatus(appendStatus(nil, 0, 0), fullStatusBytes, 0)
	var publishes errgroup.Group
	err := loadtest.Schedule{Count: len(waits), Rate: fullLoad.rate}.Run(ctx, func(i int, _ time.Time) error {
		sentAt := time.Now()
		publishes.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
			defer cancel()
			_, err := s.js.Publish(ctx, subjectOf(i%s.subjects), payload)
			waits[i] = time.Since(sentAt)
			return err
		})
		return nil
	})
	return cmp.Or(publishes.Wait(), err)
}
