package bench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	backlogConversations = 100
	replicasRounds       = 3
)

// backlog compares reading a backlog from an external stream with publishing as many statuses directly.
// The second size shows whether memory grows with the backlog.
func (r *costRow) backlog(ctx context.Context) error {
	if r.server == Before { // see replicas
		return nil
	}
	for _, count := range []int{r.opts.Later / 3, r.opts.Later * 3} {
		if err := r.publishDirectly(ctx, count); err != nil {
			return err
		}
		for _, retention := range []jetstream.RetentionPolicy{jetstream.LimitsPolicy, jetstream.WorkQueuePolicy} {
			work := fmt.Sprintf("%d statuses in a stream, retention %v", count, retention)
			measure := func(s *statuswireServer, drain func() error) error { return r.addTimeAndGrowth(work, s, drain) }
			if err := r.drainBacklog(ctx, count, jetstream.StreamConfig{Retention: retention, Replicas: 1}, measure); err != nil {
				return err
			}
		}
	}
	return nil
}

// replicas compares reading a backlog from one external server and from three.
func (r *costRow) replicas(ctx context.Context) error {
	count := r.opts.Later
	for _, replicas := range []int{1, 3} {
		var rounds []usage
		measure := func(s *statuswireServer, drain func() error) error {
			u, err := s.child.measure(drain)
			rounds = append(rounds, u)
			return err
		}
		for range replicasRounds {
			if err := r.drainBacklog(ctx, count, jetstream.StreamConfig{Replicas: replicas}, measure); err != nil {
				return err
			}
		}
		work := fmt.Sprintf("%d statuses in a stream, replicas %d", count, replicas)
		r.addTime(work, "until stored", time.Duration(medianOf(rounds, func(u usage) float64 { return float64(u.wall) })))
		r.addTime(work, "CPU time", time.Duration(medianOf(rounds, func(u usage) float64 { return float64(u.cpu) })))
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

// startExternalServers starts one JetStream server, or a cluster, and returns the URL of the last.
func (r *costRow) startExternalServers(count int) (url string, stop func(), err error) {
	var servers []*process
	stop = func() {
		for _, p := range servers {
			p.stop()
		}
	}
	routes := make([]string, count)
	for i := range routes {
		if routes[i], err = freeAddress(); err != nil {
			return "", stop, err
		}
	}
	for i := range routes {
		self, selfErr := os.Executable()
		dir, err := os.MkdirTemp(r.dir, JetStream)
		if err = cmp.Or(err, selfErr); err != nil {
			return "", stop, err
		}
		args := []string{JetStream, dir}
		if count > 1 {
			args = slices.Concat(args, routes[i:], routes[:i])
		}
		var p *process
		if p, _, url, err = r.startServerProcess(self, args...); err != nil {
			return "", stop, err
		}
		servers = append(servers, p)
	}
	return url, stop, nil
}

// createQueue waits until a new cluster has a leader.
func (r *costRow) createQueue(ctx context.Context, js jetstream.JetStream, config jetstream.StreamConfig) (jetstream.Stream, error) {
	config.Name = "QUEUE"
	config.Subjects = []string{"queue.*.*"}
	for began := time.Now(); ; {
		limited, cancel := context.WithTimeout(ctx, time.Second)
		stream, err := js.CreateStream(limited, config)
		cancel()
		if err == nil || time.Since(began) > r.opts.Patience || sleep(ctx, 100*time.Millisecond) != nil {
			return stream, err
		}
	}
}

// drainBacklog fills a stream while Statuswire is stopped, starts it, and calls measure.
func (r *costRow) drainBacklog(ctx context.Context, count int, config jetstream.StreamConfig, measure func(s *statuswireServer, drain func() error) error) error {
	url, stop, err := r.startExternalServers(config.Replicas)
	defer stop()
	if err != nil {
		return err
	}
	nc, err := nats.Connect(url)
	if err != nil {
		return err
	}
	defer nc.Close()
	service, err := newAsyncPublisher(nc, maxUnacknowledged)
	if err != nil {
		return err
	}
	stream, err := r.createQueue(ctx, service.js, config)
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
	return measure(s, func() error {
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
