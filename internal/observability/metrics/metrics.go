package metrics

import (
	"cmp"
	"log/slog"
	"net/http"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/platform/buildinfo"
)

// Options configures Metrics. A zero field selects the default.
type Options struct {
	// Version and Revision identify the build. Default: the binary's build information, or
	// "unknown".
	Version, Revision string
	// Sources are read at each scrape. The metrics of nil sources are omitted.
	Sources Sources
	// Interval is how long the result of a scrape is cached. Default 1 s.
	Interval time.Duration
	// Logger receives scrape errors. Default: discard.
	Logger *slog.Logger
}

// Metrics holds the metrics of one process. It is safe for concurrent use. On a nil Metrics,
// the methods that record values do nothing.
type Metrics struct {
	registry *prometheus.Registry
	gatherer *cachingGatherer
	logger   *slog.Logger

	deliveries      map[string]prometheus.Counter // by category; read-only after New
	otherDeliveries prometheus.Counter            // deliveries in custom categories
	refusals        map[Refusal]refusalCounters   // read-only after New

	connections      prometheus.Gauge
	duration         prometheus.Histogram
	changes          prometheus.Histogram
	changesPerMinute prometheus.Histogram
	callout          prometheus.Histogram
	latency          prometheus.Histogram
}

// New creates and registers all metrics.
func New(opts Options) *Metrics {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	m := &Metrics{registry: prometheus.NewRegistry(), logger: opts.Logger}
	m.gatherer = &cachingGatherer{source: m.registry, interval: cmp.Or(opts.Interval, time.Second)}
	m.registerPushed()
	m.registry.MustRegister(
		&collector{opts.Sources},
		buildInfo(opts),
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return m
}

const (
	maxScrapes    = 4 // concurrent scrapes; further ones get 503
	scrapeTimeout = 10 * time.Second
)

// Handler serves the metrics in the Prometheus text format, gathered at most once per
// Options.Interval.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.gatherer, promhttp.HandlerOpts{
		ErrorLog:            loglimit.Lines(m.logger, slog.LevelWarn),
		ErrorHandling:       promhttp.ContinueOnError,
		MaxRequestsInFlight: maxScrapes,
		Timeout:             scrapeTimeout,
	})
}

func buildInfo(opts Options) prometheus.Collector {
	build := buildinfo.Read()
	g := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "statuswire_build_info",
		Help: "Always 1; the labels identify the build.",
		ConstLabels: prometheus.Labels{
			"version":   cmp.Or(opts.Version, build.Version),
			"revision":  cmp.Or(opts.Revision, build.Commit, "unknown"),
			"goversion": runtime.Version(),
		},
	})
	g.Set(1)
	return g
}
