package metrics

import "time"

// WebhookStats mirrors webhooks.Stats.
type WebhookStats struct {
	Receiver           string
	Backlog            uint64
	BacklogLimit       int64
	OldestAge          time.Duration
	Delivered, Failed  uint64
	Expired, Displaced uint64
}

func (to emitter) webhooks(s WebhookStats) {
	to.gauge("statuswire_webhook_backlog", "Events that a receiver has not accepted yet; the same on all nodes.", "receiver").set(float64(s.Backlog), s.Receiver)
	to.gauge("statuswire_webhook_backlog_limit", "The size at which a backlog drops its oldest events.", "receiver").set(float64(s.BacklogLimit), s.Receiver)
	to.gauge("statuswire_webhook_backlog_age_seconds", "Age of the oldest event in a backlog; 0 if it is empty.", "receiver").set(s.OldestAge.Seconds(), s.Receiver)
	requests := to.counter("statuswire_webhook_requests_total", "Requests to a receiver, by result: `delivered` or `failed`.", "receiver", "result")
	requests.set(float64(s.Delivered), s.Receiver, "delivered")
	requests.set(float64(s.Failed), s.Receiver, "failed")
	dropped := to.counter("statuswire_webhook_dropped_total", "Events that were given up, by reason: `expired` after a day, or the backlog was `full`.", "receiver", "reason")
	dropped.set(float64(s.Expired), s.Receiver, "expired")
	dropped.set(float64(s.Displaced), s.Receiver, "full")
}
