package streams

import (
	"context"
	"maps"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

// Current returns a stream's info once it has a leader.
func Current(ctx context.Context, js jetstream.JetStream, name string) (info *jetstream.StreamInfo, err error) {
	err = retry(ctx, func(ctx context.Context) (err error) {
		if info, err = awaitInfo(ctx, js, name); err == nil && !leader.Replied(info.Cluster) {
			return errStreamNotKnownYet
		}
		return err
	})
	return info, err
}

// Annotate adds to a stream's metadata if needed returns true just before the update.
func Annotate(ctx context.Context, js jetstream.JetStream, name string, metadata map[string]string, needed func(*jetstream.StreamInfo) bool) error {
	return UpdateMetadata(ctx, js, name, func(info *jetstream.StreamInfo) bool {
		if !needed(info) {
			return false
		}
		maps.Copy(info.Config.Metadata, metadata)
		return true
	})
}

// UpdateMetadata lets change edit a stream's current metadata, and stores it if change returns true.
func UpdateMetadata(ctx context.Context, js jetstream.JetStream, name string, change func(*jetstream.StreamInfo) bool) error {
	return retry(ctx, func(ctx context.Context) error {
		info, err := Current(ctx, js, name)
		if err != nil {
			return err
		}
		if info.Config.Metadata == nil {
			info.Config.Metadata = map[string]string{}
		}
		if change(info) {
			_, err = js.UpdateStream(ctx, info.Config)
		}
		return err
	})
}
