package streams

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// updateTimeout is how long a cluster may take for new settings of a stream that is there,
// before it is left as it is.
const updateTimeout = 5 * time.Second

// Maker makes the streams of one server, or of the cluster that it is in. Safe for
// concurrent use.
type Provisioner struct {
	// Shared is true in a cluster.
	Clustered bool
	// Replicas is on how many servers a stream is to be kept: 1 without a cluster.
	Replicas int
	// AllowShrink lets lower limits drop what is stored.
	AllowShrink bool
	// Refused hears why a stream could not be made just now, each time that it is tried again.
	// Required.
	OnRetry func(error)
	// Logger says what is not as the settings have it. Required.
	Logger *slog.Logger
}

// Made is a stream that is there.
type Result struct {
	Name    string
	Created time.Time // tells one life of it from the next
	LastSeq uint64    // its last sequence
	// Again: some of the settings do not hold yet, as when there are not enough servers for
	// all replicas. Make it again later.
	NeedsRetry bool
}

// Stream makes one stream, or brings its settings up to date. While a cluster has no
// leader it asks again, until the context ends.
func (m *Provisioner) EnsureStream(ctx context.Context, js jetstream.JetStream, config jetstream.StreamConfig) (Result, error) {
	return m.ensure(ctx, js, config.Name, func(ctx context.Context, replicas int) error {
		config.Replicas = replicas
		_, err := js.CreateOrUpdateStream(ctx, config)
		return err
	})
}

// Bucket is Stream for a key-value bucket, which is the stream of that name.
func (m *Provisioner) EnsureBucket(ctx context.Context, js jetstream.JetStream, stream string, config jetstream.KeyValueConfig) (Result, error) {
	return m.ensure(ctx, js, stream, func(ctx context.Context, replicas int) error {
		config.Replicas = replicas
		_, err := js.CreateOrUpdateKeyValue(ctx, config)
		return err
	})
}

// Await returns when others have made the stream, and changes nothing.
func Await(ctx context.Context, js jetstream.JetStream, name string) (Result, error) {
	info, err := awaitInfo(ctx, js, name)
	if err != nil {
		return Result{}, fmt.Errorf("cannot get info for stream %s: %w", name, err)
	}
	return Result{Name: name, Created: info.Created, LastSeq: info.State.LastSeq}, nil
}

// ensure has put make the stream, or update it, with so many replicas.
func (m *Provisioner) ensure(ctx context.Context, js jetstream.JetStream, name string, put func(context.Context, int) error) (Result, error) {
	if m.Clustered {
		existing, err := find(ctx, js, name)
		if err != nil {
			return Result{}, fmt.Errorf("cannot get info for stream %s: %w", name, err)
		}
		if existing != nil {
			return Result{Name: name, Created: existing.Created, LastSeq: existing.State.LastSeq, NeedsRetry: m.update(ctx, existing.Config, put)}, nil
		}
	}
	err := retry(ctx, func(ctx context.Context) error {
		err := put(ctx, m.Replicas)
		if api := (*jetstream.APIError)(nil); errors.As(err, &api) && isTransient(err) {
			m.OnRetry(err)
		}
		return err
	})
	if err != nil {
		return Result{}, fmt.Errorf("cannot create or update stream %s: %w", name, err)
	}
	return Await(ctx, js, name)
}

// update gives a stream of a cluster the settings of this server, but no fewer replicas.
// What does not work keeps nobody from serving; again is true when it may work later.
func (m *Provisioner) update(ctx context.Context, existing jetstream.StreamConfig, put func(context.Context, int) error) (needsRetry bool) {
	try := func(replicas int) error {
		ctx, cancel := context.WithTimeout(ctx, updateTimeout)
		defer cancel()
		return retry(ctx, func(ctx context.Context) error { return put(ctx, replicas) })
	}
	err := try(max(existing.Replicas, m.Replicas))
	if err != nil && existing.Replicas < m.Replicas {
		m.Logger.Warn("a stream has fewer replicas than configured; retrying until enough nodes are available",
			"stream", existing.Name, "servers", existing.Replicas, "wanted", m.Replicas, "error", err)
		needsRetry, err = true, try(existing.Replicas)
	}
	if err != nil {
		// As when a newer version has made it, of which this one knows less.
		m.Logger.Warn("cannot apply this node's settings to a cluster stream; leaving it unchanged", "stream", existing.Name, "error", err)
	}
	return needsRetry || isTransient(err)
}

// find is nil when there is no such stream.
func find(ctx context.Context, js jetstream.JetStream, name string) (info *jetstream.StreamInfo, err error) {
	err = retry(ctx, func(ctx context.Context) error {
		s, err := js.Stream(ctx, name)
		if err == nil {
			info = s.CachedInfo()
		}
		return err
	})
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, nil
	}
	return info, err
}

func awaitInfo(ctx context.Context, js jetstream.JetStream, name string) (info *jetstream.StreamInfo, err error) {
	err = retry(ctx, func(ctx context.Context) error {
		s, err := js.Stream(ctx, name)
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			return errors.Join(errStreamNotKnownYet, err)
		}
		if err == nil {
			info = s.CachedInfo()
		}
		return err
	})
	return info, err
}
