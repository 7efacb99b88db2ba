package backup

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// Resume has each stream be what it was that a restore was replacing when the process before
// ended, and empties the folder of a Service. It is for the start, before anybody stores or
// reads. A stream that cannot be put back keeps nobody from serving: its copy stays for the
// next start. resumed is true when there was one.
func Resume(ctx context.Context, dir string, connect func(natsconf.Component, ...nats.Option) (*nats.Conn, error), logger *slog.Logger) (resumed bool, err error) {
	var c conns
	if c.status, err = connect(natsconf.ComponentBackup); err != nil {
		return false, err
	}
	defer c.status.Close()
	if c.state, err = connect(natsconf.ComponentStateBackup); err != nil {
		return false, err
	}
	defer c.state.Close()
	err = resumeSwaps(ctx, dir, c.forStream, func(stream string, err error) {
		resumed = true
		if err != nil {
			logger.Error("cannot roll back an interrupted restore; retrying at the next start", "stream", stream, "error", err)
			return
		}
		logger.Warn("rolled back a stream after an interrupted restore; run the restore again", "stream", stream)
	})
	if err != nil {
		return resumed, fmt.Errorf("backup: %w", err)
	}
	return resumed, nil
}
