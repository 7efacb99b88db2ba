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
type Maker struct {
	// Shared is true in a cluster.
	Shared bool
	// Replicas is on how many servers a stream is to be kept: 1 without a cluster.
	Replicas int
	// AllowShrink lets lower limits drop what is stored.
	AllowShrink bool
	// Refused hears why a stream could not be made just now, each time that it is tried again.
	// Required.
	Refused func(error)
	// Logger says what is not as the settings have it. Required.
	Logger *slog.Logger
}

// Made is a stream that is there.
type Made struct {
	Name    string
	Created time.Time // tells one life of it from the next
	Last    uint64    // its last sequence
	// Again: some of the settings do not hold yet, as when there are not enough servers for
	// all replicas. Make it again later.
	Again bool
}

// Stream makes one stream, or brings its settings up to date. While a cluster has no
// leader it asks again, until the context ends.
func (m *Maker) Stream(ctx context.Context, js jetstream.JetStream, config jetstream.StreamConfig) (Made, error) {
	return m.ensure(ctx, js, config.Name, func(ctx context.Context, replicas int) error {
		config.Replicas = replicas
		_, err := js.CreateOrUpdateStream(ctx, config)
		return err
	})
}

// Bucket is Stream for a key-value bucket, which is the stream of that name.
func (m *Maker) Bucket(ctx context.Context, js jetstream.JetStream, stream string, config jetstream.KeyValueConfig) (Made, error) {
	return m.ensure(ctx, js, stream, func(ctx context.Context, replicas int) error {
		config.Replicas = replicas
		_, err := js.CreateOrUpdateKeyValue(ctx, config)
		return err
	})
}

// Await returns when others have made the stream, and changes nothing.
func Await(ctx context.Context, js jetstream.JetStream, name string) (Made, error) {
	info, err := awaitInfo(ctx, js, name)
	if err != nil {
		return Made{}, fmt.Errorf("cannot get info for stream %s: %w", name, err)
	}
	return Made{Name: name, Created: info.Created, Last: info.State.LastSeq}, nil
}

// ensure has put make the stream, or update it, with so many replicas.
func (m *Maker) ensure(ctx context.Context, js jetstream.JetStream, name string, put func(context.Context, int) error) (Made, error) {
	if m.Shared {
		there, err := find(ctx, js, name)
		if err != nil {
			return Made{}, fmt.Errorf("cannot get info for stream %s: %w", name, err)
		}
		if there != nil {
			return Made{Name: name, Created: there.Created, Last: there.State.LastSeq, Again: m.update(ctx, there.Config, put)}, nil
		}
	}
	err := retry(ctx, func(ctx context.Context) error {
		err := put(ctx, m.Replicas)
		if api := (*jetstream.APIError)(nil); errors.As(err, &api) && passing(err) {
			m.Refused(err)
		}
		return err
	})
	if err != nil {
		return Made{}, fmt.Errorf("cannot create or update stream %s: %w", name, err)
	}
	return Await(ctx, js, name)
}

// update gives a stream of a cluster the settings of this server, but no fewer replicas.
// What does not work keeps nobody from serving; again is true when it may work later.
func (m *Maker) update(ctx context.Context, there jetstream.StreamConfig, put func(context.Context, int) error) (again bool) {
	try := func(replicas int) error {
		ctx, cancel := context.WithTimeout(ctx, updateTimeout)
		defer cancel()
		return retry(ctx, func(ctx context.Context) error { return put(ctx, replicas) })
	}
	err := try(max(there.Replicas, m.Replicas))
	if err != nil && there.Replicas < m.Replicas {
		m.Logger.Warn("a stream has fewer replicas than configured; retrying until enough nodes are available",
			"stream", there.Name, "servers", there.Replicas, "wanted", m.Replicas, "error", err)
		again, err = true, try(there.Replicas)
	}
	if err != nil {
		// As when a newer version has made it, of which this one knows less.
		m.Logger.Warn("cannot apply this node's settings to a cluster stream; leaving it unchanged", "stream", there.Name, "error", err)
	}
	return again || passing(err)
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
			return errors.Join(errNotHereYet, err)
		}
		if err == nil {
			info = s.CachedInfo()
		}
		return err
	})
	return info, err
}
