package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/ops/consumers"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// startConsumers starts the services through which operators read the streams. Each uses a
// connection in its stream's account.
func (a *App) startConsumers(ctx context.Context) error {
	for _, s := range []struct {
		part   natsconf.Component
		stream string
	}{
		{natsconf.ComponentConsumers, engine.StreamStatus},
		{natsconf.ComponentStateConsumers, engine.StreamAudit},
		{natsconf.ComponentStateConsumers, engine.StreamAuditAdmin},
	} {
		nc, err := a.connect(s.part)
		if err != nil {
			return err
		}
		service, err := consumers.New(nc, s.stream, consumers.Options{Logger: a.log})
		if err != nil {
			return err
		}
		if err := a.steps.start(ctx, service, "stop the consumer service for "+s.stream); err != nil {
			return err
		}
	}
	return nil
}
