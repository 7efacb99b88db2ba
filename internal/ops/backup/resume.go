package backup

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// Resume rolls back any stream that the previous process was replacing when it exited, and
// cleans the Service's working directory. Call it at startup, before streams are read or
// written. A failed rollback does not prevent startup; its copy is kept for the next start.
// resumed is true if an interrupted restore was found.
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
