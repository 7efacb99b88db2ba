package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/statuswire/statuswire/status"
)

// otherCategory is the label value for all custom categories.
const otherCategory = "other"

// Delivered counts a status that was delivered to n clients. Custom categories are counted as
// "other". It does not allocate.
func (m *Metrics) Delivered(category string, n int) {
	if m == nil || n <= 0 {
		return
	}
	c := m.deliveries[category]
	if c == nil {
		c = m.otherDeliveries
	}
	c.Add(float64(n))
}

// Refused counts a rejected operation or, with dryRun, one that would have been rejected. A
// reason that is not in Refusals is counted as "other". It does not allocate.
func (m *Metrics) Refused(reason Refusal, dryRun bool) {
	if m == nil {
		return
	}
	c, ok := m.refusals[reason]
	if !ok {
		c = m.refusals[RefusalOther]
	}
	if dryRun {
		c.dryRun.Inc()
	} else {
		c.enforced.Inc()
	}
}

// CalloutTook records the duration of a login decision, from the server's request to the reply.
func (m *Metrics) CalloutTook(d time.Duration) {
	if m == nil {
		return
	}
	m.callout.Observe(d.Seconds())
}

// refusalCounters are the counters for one reason.
type refusalCounters struct{ enforced, dryRun prometheus.Counter }

func (m *Metrics) registerPushed() {
	deliveries := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "statuswire_deliveries_total",
		Help: "Statuses delivered, counted per client, including those later shed.",
	}, []string{"category"})
	m.deliveries = map[string]prometheus.Counter{}
	for _, c := range status.DefaultCategories() {
		m.deliveries[string(c)] = deliveries.WithLabelValues(string(c))
	}
	m.otherDeliveries = deliveries.WithLabelValues(otherCategory)

	refusals := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "statuswire_refusals_total",
		Help: "Rejected client operations, by reason.",
	}, []string{"reason", "dry_run"})
	m.refusals = map[Refusal]refusalCounters{}
	for _, r := range Refusals() {
		m.refusals[r] = refusalCounters{
			enforced: refusals.WithLabelValues(string(r), strconv.FormatBool(false)),
			dryRun:   refusals.WithLabelValues(string(r), strconv.FormatBool(true)),
		}
	}

	m.connections = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "statuswire_connections",
		Help: "Connected clients.",
	})
	m.duration = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "statuswire_connection_duration_seconds",
		Help:    "Connection lifetime, observed at close.",
		Buckets: []float64{1, 5, 15, 60, 300, 900, 1800, 3600, 4 * 3600, 8 * 3600, 24 * 3600},
	})
	m.changes = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "statuswire_connection_subscription_changes",
		Help:    "Subscription changes (see limits.subscription_changes) per connection, observed at close.",
		Buckets: []float64{0, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000},
	})
	m.changesPerMinute = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "statuswire_connection_subscription_changes_per_minute",
		Help:    "Subscription changes per connection in each minute that had any.",
		Buckets: []float64{1, 2, 5, 10, 15, 20, 25, 30, 40, 60, 120},
	})
	m.callout = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "statuswire_callout_duration_seconds",
		Help:    "Duration of login decisions, including queue time.",
		Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 1.5, 2},
	})
	m.latency = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "statuswire_delivery_latency_seconds",
		Help:    "Time from storing a status to handing it to this node's connections, without replays and filtered subscriptions.",
		Buckets: LatencyBounds(),
	})
	m.registry.MustRegister(deliveries, refusals, m.connections, m.duration, m.changes, m.changesPerMinute, m.callout, m.latency)
}
