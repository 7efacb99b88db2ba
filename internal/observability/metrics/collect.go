package metrics

import "github.com/prometheus/client_golang/prometheus"

// collector reads the sources at each scrape.
type collector struct{ sources Sources }

// emitter sends metrics to Prometheus.
type emitter chan<- prometheus.Metric

// descriptor describes a metric whose value is read from a source.
type descriptor struct {
	to   emitter
	desc *prometheus.Desc
	kind prometheus.ValueType
}

func (to emitter) counter(name, help string, labels ...string) descriptor {
	return descriptor{to, prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue}
}

func (to emitter) gauge(name, help string, labels ...string) descriptor {
	return descriptor{to, prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue}
}

// set sends one sample with these label values.
func (d descriptor) set(value float64, labels ...string) {
	d.to <- prometheus.MustNewConstMetric(d.desc, d.kind, value, labels...)
}

// Describe sends nothing, because each metric is declared where it is collected. The registry
// checks them at each scrape instead.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. It reads every non-nil source.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	to := emitter(ch)
	s := c.sources
	if s.Ready != nil {
		to.gauge("statuswire_ready", "1 if /readyz passes, else 0.").set(boolToFloat(s.Ready()))
	}
	if s.Running != nil && !s.Running() {
		return
	}
	if s.Gateway != nil {
		to.gateway(s.Gateway())
	}
	if s.Fanout != nil {
		to.fanout(s.Fanout())
	}
	if s.Callout != nil {
		to.callout(s.Callout())
	}
	if s.Intake != nil {
		to.intake(s.Intake())
	}
	if s.Edge != nil {
		to.edge(s.Edge())
	}
	if s.Audit != nil {
		to.audit(s.Audit())
	}
	if s.Checkpoints != nil {
		to.checkpoints(s.Checkpoints())
	}
	if s.Runs != nil {
		to.runs(s.Runs())
	}
	if s.Webhooks != nil {
		for _, receiver := range s.Webhooks() {
			to.webhooks(receiver)
		}
	}
	if s.ExternalNATS != nil {
		if stats, ok := s.ExternalNATS(); ok {
			to.externalNATS(stats)
		}
	}
	if s.LogOmitted != nil {
		to.counter("statuswire_log_lines_omitted_total", "Log lines suppressed by rate limiting.").set(float64(s.LogOmitted()))
	}
	if s.Storage != nil {
		to.storage(s.Storage())
	}
	if s.Certificates != nil {
		to.certificates(s.Certificates())
	}
	if s.Nodes != nil {
		to.nodes(s.Nodes())
	}
	if s.MissingDataNodes != nil {
		if n, ok := s.MissingDataNodes(); ok {
			to.gauge("statuswire_data_nodes_missing", "Data nodes that are stopped or unreachable, and not removed; only on the data nodes of a cluster.").set(float64(n))
		}
	}
	if s.Directory != nil {
		if directory, ok := s.Directory(); ok {
			to.directory(directory)
		}
	}
	if s.RemovedEarly != nil {
		oldest, trimmed := s.RemovedEarly()
		removed := to.counter("statuswire_statuses_removed_early_total", "Statuses removed before retention.max_age while this node led the stream, by reason: max_bytes or share.", "reason")
		removed.set(float64(oldest), "max_bytes")
		removed.set(float64(trimmed), "share")
	}
	if s.Polling != nil {
		if polling, ok := s.Polling(); ok {
			to.gauge("statuswire_directory_polling", "1 while only periodic checks find changes, because PostgreSQL notifications fail or queries use a replica, else 0; absent without directory.listen.").set(boolToFloat(polling))
		}
	}
	if s.Server == nil {
		return
	}
	server, err := s.Server()
	to.gauge("statuswire_nats_up", "1 if the NATS server responded to the scrape, else 0.").set(boolToFloat(err == nil))
	if err == nil {
		to.server(server)
	}
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
