package bench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const backlogConversations = 100

// backlog compares reading a backlog from an external stream with publishing as many statuses directly.
// The second size shows whether memory grows with the backlog.
func (r *costRow) backlog(ctx context.Context) error {
	if r.server == Before { // it reads no stream
		return nil
	}
	for _, count := range []int{r.opts.Later / 3, r.opts.Later * 3} {
		if err := r.publishDirectly(ctx, count); err != nil {
			return err
		}
		for _, retention := range []jetstream.RetentionPolicy{jetstream.LimitsPolicy, jetstream.WorkQueuePolicy} {
			if err := r.drainBacklog(ctx, count, retention); err != nil {
				return err
			}
		}
	}
	return nil
}

func publishBacklog(ctx context.Context, p *asyncPublisher, prefix string, count int) error {
	for i := range count {
		subject := prefix + "." + conversationOf(i%backlogConversations) + ".engine"
		if err := p.publishOn(subject, fmt.Appendf(nil, statusFormat, "engine", 0, i)); err != nil {
			return err
		}
	}
	return p.flush(ctx)
}

func (r *costRow) addTimeAndGrowth(work string, s *statuswireServer, f func() error) error {
	return r.addGrowth(work, s, func() error {
		began := time.Now()
		err := f()
		r.addTime(work, "until stored", time.Since(began))
		return err
	})
}

func (r *costRow) publishDirectly(ctx context.Context, count int) error {
	s, err := r.startWithConversations(ctx, "", backlogConversations)
	if err != nil {
		return err
	}
	defer s.close()
	return r.addTimeAndGrowth(fmt.Sprint(count, " statuses, published directly"), s, func() error {
		return publishBacklog(ctx, s.asyncPublisher, "status", count)
	})
}

func (r *costRow) drainBacklog(ctx context.Context, count int, retention jetstream.RetentionPolicy) error {
	self, selfErr := os.Executable()
	dir, err := os.MkdirTemp(r.dir, JetStream)
	if err = cmp.Or(err, selfErr); err != nil {
		return err
	}
	theirs, _, url, err := r.startServerProcess(self, JetStream, dir)
	if err != nil {
		return err
	}
	defer theirs.stop()
	nc, err := nats.Connect(url)
	if err != nil {
		return err
	}
	defer nc.Close()
	service, err := newAsyncPublisher(nc, maxUnacknowledged)
	if err != nil {
		return err
	}
	stream, err := service.js.CreateStream(ctx, jetstream.StreamConfig{Name: "QUEUE", Subjects: []string{"queue.*.*"}, Retention: retention})
	if err != nil {
		return err
	}
	s, err := r.startWithConversations(ctx, fmt.Sprintf("external_nats { urls: [%q], stream: QUEUE, stream_prefix: queue }\n", url), backlogConversations)
	if err != nil {
		return err
	}
	defer s.close()
	s.close()
	if err := cmp.Or(publishBacklog(ctx, service, "queue", count), s.launch()); err != nil {
		return err
	}
	return r.addTimeAndGrowth(fmt.Sprintf("%d statuses in a stream, retention %v", count, retention), s, func() error {
		return cmp.Or(awaitAcknowledged(ctx, stream, count), s.checkStoredCount(ctx, count))
	})
}

func awaitAcknowledged(ctx context.Context, stream jetstream.Stream, count int) error {
	for {
		consumer, err := stream.Consumer(ctx, "statuswire")
		if err == nil && consumer.CachedInfo().AckFloor.Stream >= uint64(count) {
			return nil
		}
		if err := sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// checkStoredCount publishes one more status, whose sequence shows how many were stored.
func (s *statuswireServer) checkStoredCount(ctx context.Context, want int) error {
	ack, err := s.js.Publish(ctx, subjectOf(0), []byte(`{"text":"last"}`))
	if err == nil && ack.Sequence-1 != uint64(want) {
		return fmt.Errorf("%d statuses were stored, want %d", ack.Sequence-1, want)
	}
	return err
}
