package app

import (
	"context"
	"encoding/json"

	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// openWebhooks connects the runs to the receivers, if there are any.
func (a *App) openWebhooks(deps *runs.Deps) error {
	if len(a.opts.Webhooks) == 0 {
		return nil
	}
	nc, err := a.connect(natsconf.ComponentWebhooks)
	if err != nil {
		return err
	}
	opts := webhooks.Options{OnFailed: a.recordWebhookFailure, ReadRun: a.readRunForWebhook, Commit: a.durable.Commit, Logger: loglimit.Always(a.log)}
	if a.webhooks, err = webhooks.New(nc, a.opts.Webhooks, opts); err != nil {
		return err
	}
	deps.OnEvent = a.enqueueWebhook
	deps.DeliveredUpTo = a.webhooks.DeliveredUpTo(webhooks.TypePrefix+state.EventAnswered, webhooks.TypePrefix+state.EventExpired)
	return nil
}

func (a *App) enqueueWebhook(ctx context.Context, e runs.Event) error {
	data := webhooks.Data{Conversation: e.Conversation, Run: e.Run, Attempt: 1}
	if err := json.Unmarshal(e.Metadata, &data); err != nil { // the remaining fields have the same names
		return err
	}
	data.State = e.State
	return a.webhooks.Enqueue(ctx, webhooks.Event{ID: e.ID, Type: webhooks.TypePrefix + e.Kind, Timestamp: e.At, Data: data})
}

func (a *App) readRunForWebhook(ctx context.Context, c status.ConversationID, id string) (run status.Run, err error) {
	request, err := json.Marshal(status.RunRequest{Op: runop.Get, Run: id, Parts: new(false)})
	if err != nil {
		return run, err
	}
	reply, err := a.readRuns(ctx, c, request)
	if err != nil {
		return run, err
	}
	err = json.Unmarshal(reply, &run)
	return run, err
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
