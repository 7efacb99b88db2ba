package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/store/watchdog"
)

// againEvery is how often a stream is tried to be given the settings that it would not take.
const againEvery = 5 * time.Second

// makeStreams makes the streams and the buckets, or brings their settings up to date; an
// edge waits for the others to do it. In a cluster it asks again until there is a leader.
func (e *Engine) makeStreams(ctx context.Context) error {
	again, err := e.ensureStreams(ctx, e.logger)
	if !e.conf.Clustered() {
		e.waitFor("") // as refused may have said
	}
	if err != nil || !again {
		return err
	}
	e.tasks.Go(e.makeAgain)
	return nil
}

// makeAgain goes on until each stream is as it is to be: on so many servers.
func (e *Engine) makeAgain() {
	for pause.For(e.tasks.Done(), againEvery) {
		again, err := e.ensureStreams(e.tasks.Context(), slog.New(slog.DiscardHandler)) // it was said once
		if err == nil && !again {
			e.logger.Info("all streams have the configured replicas", "servers", e.conf.Replicas())
			return
		}
	}
}

// clients are connections that may make streams, each in its account, and one that may
// read statuses.
type clients struct{ status, state, reads jetstream.JetStream }

// ensureStreams creates or updates every stream. again is true when some of their settings
// do not apply yet.
func (e *Engine) ensureStreams(ctx context.Context, logger *slog.Logger) (again bool, err error) {
	c, hangUp, err := e.clients()
	if err != nil {
		return false, err
	}
	defer hangUp()
	all := e.recipes(c, &streams.Maker{
		Shared: e.conf.Clustered(), Replicas: e.conf.Replicas(), AllowShrink: e.opts.AllowShrink, Refused: e.refused, Logger: logger,
	})
	run := inOrder
	if e.conf.Clustered() {
		run = together
	}
	made, err := run(ctx, all)
	if err != nil {
		return false, err
	}
	for i, m := range made {
		e.note(stream{all[i].account, m.Name, m.Created, m.Last})
		again = again || m.Again
	}
	return again, nil
}

// inOrder runs the recipes one after the other, because a new stream may need what an earlier
// one gives up. In data format 1, AUDIT has the subjects of AUDIT_ADMIN, and STATUS may have
// reserved the storage that the new streams need.
func inOrder(ctx context.Context, all []recipe) (made []streams.Made, err error) {
	made = make([]streams.Made, len(all))
	for i, r := range all {
		if made[i], err = r.make(ctx); err != nil {
			return nil, err
		}
	}
	return made, nil
}

// together runs the recipes concurrently: in a cluster each stream waits for a leader of its
// own. A cluster never starts on data format 1.
func together(ctx context.Context, all []recipe) ([]streams.Made, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	made, errs := make([]streams.Made, len(all)), make([]error, len(all))
	var running sync.WaitGroup
	for i, r := range all {
		running.Go(func() {
			if made[i], errs[i] = r.make(ctx); errs[i] != nil {
				cancel() // the others may wait for a leader without end
			}
		})
	}
	running.Wait()
	return made, firstCause(errs)
}

// refused says what keeps a server alone from making its streams, which is its disk.
func (e *Engine) refused(err error) {
	if !e.conf.Clustered() {
		e.waitFor(fmt.Sprintf("the stream directory to become writable: %s", watchdog.Cause(err.Error())))
	}
}

// firstCause leaves out who has only given up because of another.
func firstCause(errs []error) error {
	for _, err := range errs {
		if err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
	}
	return errors.Join(errs...)
}

// recipe makes one stream.
type recipe struct {
	account string
	make    func(context.Context) (streams.Made, error)
}

// recipes are in the order that inOrder needs.
func (e *Engine) recipes(c clients, m *streams.Maker) (all []recipe) {
	if !e.conf.Stores() {
		return awaitAll(c)
	}
	all = append(all, recipe{natsconf.AccountStatus, func(ctx context.Context) (streams.Made, error) {
		return m.Status(ctx, c.status, c.reads.Conn(), statusStream(), e.opts.Retention)
	}})
	for _, config := range []jetstream.StreamConfig{auditStream(), auditAdminStream(), marksStream(), runsStream()} {
		all = append(all, recipe{natsconf.AccountState, func(ctx context.Context) (streams.Made, error) {
			return m.Stream(ctx, c.state, config)
		}})
	}
	for _, config := range []jetstream.KeyValueConfig{directoryBucket(), keysBucket(), revocationsBucket()} {
		all = append(all, recipe{natsconf.AccountState, func(ctx context.Context) (streams.Made, error) {
			return m.Bucket(ctx, c.state, BucketStream(config.Bucket), config)
		}})
	}
	return all
}

func awaitAll(c clients) []recipe {
	all := []recipe{{natsconf.AccountStatus, func(ctx context.Context) (streams.Made, error) {
		return streams.Await(ctx, c.status, StreamStatus)
	}}}
	for _, name := range stateStreams() {
		if name == StreamRuns { // the nodes that store data may be of a version without it
			continue
		}
		all = append(all, recipe{natsconf.AccountState, func(ctx context.Context) (streams.Made, error) {
			return streams.Await(ctx, c.state, name)
		}})
	}
	return all
}

func (e *Engine) clients() (c clients, hangUp func(), err error) {
	var open []jetstream.JetStream
	hangUp = func() {
		for _, js := range open {
			js.Conn().Close()
		}
	}
	for _, part := range []natsconf.Part{natsconf.PartStreams, natsconf.PartStateStreams, natsconf.PartEdge} {
		nc, err := e.Connect(part)
		if err != nil {
			hangUp()
			return c, nil, err
		}
		js, err := jetstream.New(nc)
		if err != nil {
			nc.Close()
			hangUp()
			return c, nil, err
		}
		open = append(open, js)
	}
	return clients{open[0], open[1], open[2]}, hangUp, nil
}
