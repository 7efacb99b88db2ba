package streams

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

// updateTimeout limits an update of an existing stream in a cluster. After that, the stream is
// left unchanged.
const updateTimeout = 5 * time.Second

// Provisioner creates and updates the streams of a server or cluster. It is safe for concurrent
// use.
type Provisioner struct {
	// Clustered is true in a cluster.
	Clustered bool
	// Replicas is the number of replicas of each stream; 1 without a cluster.
	Replicas int
	// AllowShrink lets lower limits drop stored messages.
	AllowShrink bool
	// OnRetry is called with each transient JetStream error while a stream is being created.
	// Required.
	OnRetry func(error)
	// Logger records settings that could not be applied. Required.
	Logger *slog.Logger
}

// Result describes a stream that exists.
type Result struct {
	Name    string
	Created time.Time // changes when the stream is re-created
	LastSeq uint64
	// NeedsRetry is true if some settings could not be applied yet, for example because there
	// are too few nodes for all replicas. The caller should try again later.
	NeedsRetry bool
}

// EnsureStream creates a stream or updates its settings. While a cluster has no leader, it
// retries until ctx ends.
func (p *Provisioner) EnsureStream(ctx context.Context, js jetstream.JetStream, config jetstream.StreamConfig) (Result, error) {
	return p.ensure(ctx, js, config.Name, func(ctx context.Context, replicas int) error {
		config.Replicas = replicas
		_, err := js.CreateOrUpdateStream(ctx, config)
		return err
	})
}

// EnsureBucket is like EnsureStream for a key-value bucket, whose backing stream has the given
// name.
func (p *Provisioner) EnsureBucket(ctx context.Context, js jetstream.JetStream, stream string, config jetstream.KeyValueConfig) (Result, error) {
	return p.ensure(ctx, js, stream, func(ctx context.Context, replicas int) error {
		config.Replicas = replicas
		_, err := js.CreateOrUpdateKeyValue(ctx, config)
		return err
	})
}

// Await waits until another node has created the stream. It changes nothing.
func Await(ctx context.Context, js jetstream.JetStream, name string) (Result, error) {
	info, err := awaitInfo(ctx, js, name)
	if err != nil {
		return Result{}, fmt.Errorf("cannot get info for stream %s: %w", name, err)
	}
	return Result{Name: name, Created: info.Created, LastSeq: info.State.LastSeq}, nil
}

// ensure calls put to create or update the stream with the appropriate number of replicas.
func (p *Provisioner) ensure(ctx context.Context, js jetstream.JetStream, name string, put func(context.Context, int) error) (Result, error) {
	if p.Clustered {
		existing, err := find(ctx, js, name)
		if err != nil {
			return Result{}, fmt.Errorf("cannot get info for stream %s: %w", name, err)
		}
		if existing != nil {
			return Result{Name: name, Created: existing.Created, LastSeq: existing.State.LastSeq, NeedsRetry: p.update(ctx, existing.Config, put)}, nil
		}
	}
	err := retry(ctx, func(ctx context.Context) error {
		err := put(ctx, p.Replicas)
		if api := (*jetstream.APIError)(nil); errors.As(err, &api) && isTransient(err) {
			p.OnRetry(err)
		}
		return err
	})
	if err != nil {
		return Result{}, fmt.Errorf("cannot create or update stream %s: %w", name, err)
	}
	return Await(ctx, js, name)
}

// update applies this node's settings to a cluster stream, but never lowers its replicas.
// Failures are only logged. needsRetry is true if a later attempt may succeed.
func (p *Provisioner) update(ctx context.Context, existing jetstream.StreamConfig, put func(context.Context, int) error) (needsRetry bool) {
	rejected := false
	try := func(replicas int) error {
		ctx, cancel := context.WithTimeout(ctx, updateTimeout)
		defer cancel()
		return retry(ctx, func(ctx context.Context) error {
			err := put(ctx, replicas)
			rejected = rejected || (err != nil && !leader.IsTransient(err))
			return err
		})
	}
	err := try(max(existing.Replicas, p.Replicas))
	if err != nil && existing.Replicas < p.Replicas {
		p.Logger.Warn("a stream has fewer replicas than configured; retrying until enough nodes are available",
			"stream", existing.Name, "servers", existing.Replicas, "wanted", p.Replicas, "error", err)
		needsRetry = true
		// Without a reply, the cluster may have added the replicas. The old number would remove them.
		if rejected {
			err = try(existing.Replicas)
		}
	}
	if err != nil {
		// This can happen if a newer version created the stream with settings that this one
		// does not know.
		p.Logger.Warn("cannot apply this node's settings to a cluster stream; leaving it unchanged", "stream", existing.Name, "error", err)
	}
	return needsRetry || isTransient(err)
}

// find returns the stream's info, or nil if it does not exist.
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
