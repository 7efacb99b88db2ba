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

// settingsRetryInterval is how often stream settings that could not be applied are retried.
const settingsRetryInterval = 5 * time.Second

// createStreams creates the streams and buckets, or updates their settings. An edge waits for
// the data nodes to do so. In a cluster it retries until there is a leader.
func (e *Engine) createStreams(ctx context.Context) error {
	retry, err := e.ensureStreams(ctx, e.logger)
	if !e.conf.Clustered() {
		e.setWaitingFor("") // reportStoreError may have set it
	}
	if err != nil || !retry {
		return err
	}
	e.tasks.Go(e.retryStreamSettings)
	return nil
}

// retryStreamSettings retries until every stream has the configured number of replicas.
func (e *Engine) retryStreamSettings() {
	for pause.For(e.tasks.Done(), settingsRetryInterval) {
		retry, err := e.ensureStreams(e.tasks.Context(), slog.New(slog.DiscardHandler)) // the first attempt already logged the problem
		if err == nil && !retry {
			e.logger.Info("all streams have the configured replicas", "servers", e.conf.Replicas())
			return
		}
	}
}

// clients holds a connection that may create streams for each account, and one that may read
// statuses.
type clients struct{ status, state, reads jetstream.JetStream }

// ensureStreams creates or updates every stream. retry is true if some settings could not be
// applied yet.
func (e *Engine) ensureStreams(ctx context.Context, logger *slog.Logger) (retry bool, err error) {
	c, closeConns, err := e.clients()
	if err != nil {
		return false, err
	}
	defer closeConns()
	all := e.streamSetups(c, &streams.Provisioner{
		Clustered: e.conf.Clustered(), Replicas: e.conf.Replicas(), AllowShrink: e.opts.AllowShrink, OnRetry: e.reportStoreError, Logger: logger,
	})
	run := runSequentially
	if e.conf.Clustered() {
		run = runConcurrently
	}
	results, err := run(ctx, all)
	if err != nil {
		return false, err
	}
	for i, m := range results {
		e.recordStream(stream{all[i].account, m.Name, m.Created, m.LastSeq})
		retry = retry || m.NeedsRetry
	}
	return retry, nil
}

// runSequentially sets up the streams in order, because a new stream may need resources that an
// earlier one releases. In data format 1, AUDIT has the subjects of AUDIT_ADMIN, and STATUS may
// have reserved the storage that the new streams need.
func runSequentially(ctx context.Context, all []streamSetup) (results []streams.Result, err error) {
	results = make([]streams.Result, len(all))
	for i, r := range all {
		if results[i], err = r.run(ctx); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// runConcurrently sets up the streams in parallel, because in a cluster each stream waits for
// its own leader. A cluster never starts on data format 1.
func runConcurrently(ctx context.Context, all []streamSetup) ([]streams.Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make([]streams.Result, len(all))
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i, r := range all {
		running.Go(func() {
			results[i], errs[i] = r.run(ctx)
			if errs[i] != nil {
				cancel() // the others could wait for a leader forever
			}
		})
	}
	running.Wait()
	return results, firstCause(errs)
}

// reportStoreError reports the disk error that keeps a standalone server from creating its
// streams.
func (e *Engine) reportStoreError(err error) {
	if !e.conf.Clustered() {
		e.setWaitingFor(fmt.Sprintf("the stream directory to become writable: %s", watchdog.Cause(err.Error())))
	}
}

// firstCause returns the first error that is not a cancellation caused by another error.
func firstCause(errs []error) error {
	for _, err := range errs {
		if err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
	}
	return errors.Join(errs...)
}

// streamSetup creates, updates or waits for one stream.
type streamSetup struct {
	account string
	run     func(context.Context) (streams.Result, error)
}

// streamSetups returns the setups in the order that runSequentially needs.
func (e *Engine) streamSetups(c clients, m *streams.Provisioner) (all []streamSetup) {
	if !e.conf.IsDataNode() {
		return awaitAll(c)
	}
	all = append(all, streamSetup{natsconf.AccountStatus, func(ctx context.Context) (streams.Result, error) {
		return m.EnsureStatusStream(ctx, c.status, c.reads.Conn(), statusStream(e.conf.Clustered()), e.opts.Retention)
	}})
	configs := []jetstream.StreamConfig{auditStream(), auditAdminStream(), checkpointsStream(), runsStream()}
	if e.opts.Webhooks {
		configs = append(configs, webhooksStream())
	}
	for _, config := range configs {
		all = append(all, streamSetup{natsconf.AccountState, func(ctx context.Context) (streams.Result, error) {
			return m.EnsureStream(ctx, c.state, config)
		}})
	}
	for _, config := range []jetstream.KeyValueConfig{directoryBucket(), keysBucket(), revocationsBucket()} {
		all = append(all, streamSetup{natsconf.AccountState, func(ctx context.Context) (streams.Result, error) {
			return m.EnsureBucket(ctx, c.state, BucketStream(config.Bucket), config)
		}})
	}
	return all
}

func awaitAll(c clients) []streamSetup {
	all := []streamSetup{{natsconf.AccountStatus, func(ctx context.Context) (streams.Result, error) {
		return streams.Await(ctx, c.status, StreamStatus)
	}}}
	for _, name := range stateStreams() {
		if name == StreamRuns || name == StreamWebhooks { // the data nodes may have a version or settings without them
			continue
		}
		all = append(all, streamSetup{natsconf.AccountState, func(ctx context.Context) (streams.Result, error) {
			return streams.Await(ctx, c.state, name)
		}})
	}
	return all
}

func (e *Engine) clients() (c clients, closeConns func(), err error) {
	var open []jetstream.JetStream
	closeConns = func() {
		for _, js := range open {
			js.Conn().Close()
		}
	}
	for _, component := range []natsconf.Component{natsconf.ComponentStreams, natsconf.ComponentStateStreams, natsconf.ComponentEdge} {
		nc, err := e.Connect(component)
		if err != nil {
			closeConns()
			return c, nil, err
		}
		js, err := jetstream.New(nc)
		if err != nil {
			nc.Close()
			closeConns()
			return c, nil, err
		}
		open = append(open, js)
	}
	return clients{open[0], open[1], open[2]}, closeConns, nil
}
