package app

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/ops/consumers"
	"github.com/statuswire/statuswire/internal/ops/streamlist"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// startConsumers starts the services through which operators read the streams. Each uses a
// connection in its stream's account.
func (a *App) startConsumers(ctx context.Context) error {
	conns := map[natsconf.Component]*nats.Conn{}
	for _, s := range []struct {
		part     natsconf.Component
		stream   string
		isBucket bool
	}{
		{natsconf.ComponentConsumers, engine.StreamStatus, false},
		{natsconf.ComponentStateConsumers, engine.StreamAudit, false},
		{natsconf.ComponentStateConsumers, engine.StreamAuditAdmin, false},
		{natsconf.ComponentStateConsumers, engine.BucketStream(engine.BucketDirectory), true},
	} {
		nc, err := a.connect(s.part)
		if err != nil {
			return err
		}
		conns[s.part] = nc
		service, err := consumers.New(nc, s.stream, consumers.Options{IsBucket: s.isBucket, Logger: a.log})
		if err != nil {
			return err
		}
		if err := a.steps.start(ctx, service, "stop the consumer service for "+s.stream); err != nil {
			return err
		}
	}
	return a.steps.start(ctx, streamlist.New(conns[natsconf.ComponentConsumers], conns[natsconf.ComponentStateConsumers]), "stop listing streams")
}
