package streams

import (
	"context"
	"maps"

	"github.com/nats-io/nats.go/jetstream"
)

// Current returns a stream's info once it has a leader.
func Current(ctx context.Context, js jetstream.JetStream, name string) (info *jetstream.StreamInfo, err error) {
	err = retry(ctx, func(ctx context.Context) (err error) {
		if info, err = awaitInfo(ctx, js, name); err == nil && info.Cluster != nil && info.Cluster.Leader == "" {
			return errStreamNotKnownYet
		}
		return err
	})
	return info, err
}

// Annotate adds to a stream's metadata if needed returns true just before the update.
func Annotate(ctx context.Context, js jetstream.JetStream, name string, metadata map[string]string, needed func(*jetstream.StreamInfo) bool) error {
	return retry(ctx, func(ctx context.Context) error {
		info, err := Current(ctx, js, name)
		if err != nil || !needed(info) {
			return err
		}
		if info.Config.Metadata == nil {
			info.Config.Metadata = map[string]string{}
		}
		maps.Copy(info.Config.Metadata, metadata)
		_, err = js.UpdateStream(ctx, info.Config)
		return err
	})
}
