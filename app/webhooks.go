package app

import (
	"context"
	"encoding/json"

	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// openWebhooks returns the function for runs.Deps.OnEvent, or nil if there are no receivers.
func (a *App) openWebhooks() (func(context.Context, runs.Event) error, error) {
	if len(a.opts.Webhooks) == 0 {
		return nil, nil
	}
	nc, err := a.connect(natsconf.ComponentWebhooks)
	if err != nil {
		return nil, err
	}
	if a.webhooks, err = webhooks.New(nc, a.opts.Webhooks, webhooks.Options{OnFailed: a.recordWebhookFailure, Logger: loglimit.Always(a.log)}); err != nil {
		return nil, err
	}
	return a.enqueueWebhook, nil
}

func (a *App) enqueueWebhook(ctx context.Context, e runs.Event) error {
	data := webhooks.Data{Conversation: e.Conversation, Run: e.Run, Attempt: 1}
	if err := json.Unmarshal(e.Metadata, &data); err != nil { // the remaining fields have the same names
		return err
	}
	data.State = e.State
	return a.webhooks.Enqueue(ctx, webhooks.Event{ID: e.ID, Type: webhooks.TypePrefix + e.Kind, Timestamp: e.At, Data: data})
}

// startWebhooks starts the delivery. It comes after the listeners, because a receiver usually
// calls back.
func (a *App) startWebhooks(ctx context.Context) error {
	if a.webhooks == nil {
		return nil
	}
	return a.steps.start(ctx, a.webhooks, "stop delivering webhooks")
}

func (a *App) webhookStats() (all []metrics.WebhookStats) {
	for _, s := range a.webhooks.Stats() {
		all = append(all, metrics.WebhookStats(s))
	}
	return all
}
