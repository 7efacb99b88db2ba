package metrics_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// allSources returns sources that report a different value for each metric.
func allSources() metrics.Sources {
	return metrics.Sources{
		Ready:            func() bool { return true },
		MissingDataNodes: func() (int, bool) { return 1, true },
		Gateway: func() metrics.GatewayStats {
			return metrics.GatewayStats{Credentials: 1, IdleGrants: 49, IdleBytes: 50, Links: 2, LinksKept: 3, SlowCloses: 4, Shed: 6, Sheltered: 5, Resumed: 48}
		},
		Fanout: func() metrics.FanoutStats {
			return metrics.FanoutStats{Topics: 6, Upstream: 51, Limit: 52, CatchingUp: 43, Doubles: 7, Mended: 8, Replayed: 44, Failed: 9}
		},
		Callout: func() metrics.CalloutStats {
			return metrics.CalloutStats{Granted: 10, Denied: map[string]uint64{"token": 11}, Foreign: 12, Queued: 13}
		},
		Intake: func() metrics.IntakeStats {
			return metrics.IntakeStats{
				Received: 14, Forwarded: 15, Dropped: 16, Unanswered: 17,
				Refused: map[string]uint64{"unknown_category": 18, "internal": 19, "no such name": 20},
			}
		},
		Edge: func() map[string]metrics.EndpointStats {
			return map[string]metrics.EndpointStats{"join": {Answered: 21, Refused: 22, DurationTotal: 23 * time.Millisecond}}
		},
		Audit: func() metrics.AuditStats {
			return metrics.AuditStats{
				Recorded: 24, Lost: 26, Overflowed: 27, Records: 28, Retries: 29, Open: 30,
				Acts: metrics.ActionStats{Recorded: 58, Written: 59, Lost: 60, Retries: 61, Waiting: 62},
			}
		},
		Checkpoints: func() metrics.CheckpointStats {
			return metrics.CheckpointStats{Keys: 50, Away: 1, Bytes: 51, Forgotten: 52, Refused: 53, Written: 54, WrittenBytes: 55, WriteFailures: 56}
		},
		Runs: func() metrics.RunStats {
			return metrics.RunStats{Open: 71, Bytes: 72, Limit: 75, Refused: 76, Evicted: 77, Started: 74, Ended: map[status.RunState]uint64{"failed": 73}}
		},
		ExternalNATS: func() (metrics.ExternalNATSStats, bool) {
			return metrics.ExternalNATSStats{Connected: true, Received: 91, Dropped: 92}, true
		},
		Webhooks: func() []metrics.WebhookStats {
			return []metrics.WebhookStats{{Receiver: "app", Backlog: 81, BacklogLimit: 82, OldestAge: 83 * time.Second, Delivered: 84, Failed: 85, Expired: 86, Displaced: 87}}
		},
		LogOmitted: func() uint64 { return 57 },
		Storage: func() metrics.StorageStats {
			return metrics.StorageStats{Healthy: map[string]bool{"STATUS": false, "AUDIT": true}, Restarts: 57}
		},
		RemovedEarly: func() (uint64, uint64) { return 901, 902 },
		Polling:      func() (bool, bool) { return true, true },
		Directory:    func() (metrics.DirectoryStats, bool) { return metrics.DirectoryStats{Answered: 64, Failed: 65}, true },
		Nodes: func() metrics.NodeStats {
			return metrics.NodeStats{Self: "n1", Others: map[string]bool{"n2": true, "n3": false}}
		},
		Certificates: func() []metrics.CertificateExpiry {
			return []metrics.CertificateExpiry{
				{Use: "http", File: "a.pem", End: time.Unix(1800000065, 0)},
				{Use: "directory", End: time.Unix(1800000064, 0)},
				{Use: "directory", End: time.Unix(1800000063, 0)},
			}
		},
		Server: func() (metrics.ServerStats, error) {
			return metrics.ServerStats{
				Connections: 31, TotalConnections: 32, Subscriptions: 33, InMsgs: 34, OutMsgs: 35, InBytes: 36, OutBytes: 37,
				SlowConsumers: 38, MemoryBytes: 39, StoreBytes: 40, StoreMemoryBytes: 41, APIRequests: 42, APIErrors: 43,
				Streams: []metrics.StreamStats{{Name: "STATUS", Messages: 44, Bytes: 45, Subjects: 46, LastSequence: 47, MaxBytes: 78, MaxAge: 79 * time.Second, OldestAge: 80 * time.Second}},
			}, nil
		},
	}
}

// newUncached returns Metrics that gather on every scrape.
func newUncached(o metrics.Options) *metrics.Metrics {
	o.Interval = time.Nanosecond
	return metrics.New(o)
}

// scrape requests the metrics through the HTTP handler.
func scrape(t testing.TB, m *metrics.Metrics) string {
	t.Helper()
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("status %d: %s", w.Code, w.Body)
	}
	return w.Body.String()
}

func families(t testing.TB, m *metrics.Metrics) map[string]*dto.MetricFamily {
	t.Helper()
	p := expfmt.NewTextParser(model.UTF8Validation)
	all, err := p.TextToMetricFamilies(strings.NewReader(scrape(t, m)))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// lines returns the scraped lines that begin with one of the names.
func lines(t testing.TB, m *metrics.Metrics, names ...string) []string {
	t.Helper()
	var found []string
	for line := range strings.Lines(scrape(t, m)) {
		for _, name := range names {
			if rest, ok := strings.CutPrefix(line, name); ok && strings.ContainsAny(rest[:1], "{ _") {
				found = append(found, strings.TrimSuffix(line, "\n"))
			}
		}
	}
	return found
}

// wantLines fails the test unless a scrape contains each of the lines.
func wantLines(t testing.TB, m *metrics.Metrics, expected ...string) {
	t.Helper()
	text := "\n" + scrape(t, m)
	for _, line := range expected {
		if !strings.Contains(text, "\n"+line+"\n") {
			name, _, _ := strings.Cut(line, "{")
			name, _, _ = strings.Cut(name, " ")
			t.Errorf("no line %s\nbut\n%s", line, strings.Join(lines(t, m, name), "\n"))
		}
	}
}
