//go:build deploy && linux

package dist

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Values in promtool's notation, one a minute, for a fault that lasts the first 20 of 40 minutes.
const (
	isZero = "0x20 1x20"
	isHuge = "1000000000000x20 0x20"
	grows  = "0+60x20 1200x20"
)

// faults changes the series that match a pattern, for each condition of each alert.
var faults = []struct{ alert, series, values string }{
	{"Down", `^up$`, isZero},
	{"NotReady", `_ready$`, isZero},
	{"NodeMissing", `data_nodes_missing`, isHuge},
	{"NodeMissing", `build_info`, "_x21 1x20"},
	{"NodeUnreachable", `node_up.*"false"`, isZero},
	{"StorageFailing", `stream_healthy`, isZero},
	{"PublishesFailing", `publishes_total.*"unavailable"`, grows},
	{"PublishesFailing", `publishes_total.*"overloaded"`, grows},
	{"Overloaded", `publishes_total.*"dropped"`, grows},
	{"Overloaded", `overload_seconds`, grows},
	{"DeliverySlow", `delivery_latency.*Inf`, grows},
	{"RecoveryFailing", `holes_failed`, grows},
	{"LoginsFailing", `"identity_failed"`, grows},
	{"LoginsFailing", `"directory_failed"`, grows},
	{"DirectoryDown", `directory_up`, isZero},
	{"RunsTimingOut", `"timed_out"`, grows},
	{"RunStorageFull", `storage_refusals`, grows},
	{"RunStorageFull", `runs_evicted`, grows},
	{"HistoryCutShort", `stream_bytes\{stream="STATUS"`, isHuge},
	{"MemoryNearLimit", `resident_memory`, isHuge},
	{"ConnectionsNearLimit", `http_connections$`, isHuge},
	{"SubscriptionsNearLimit", `fanout_subscriptions$`, isHuge},
	{"CheckpointsFull", `marks_refused`, grows},
	{"CheckpointsFull", `marks_forgotten`, grows},
	{"AuditRecordsLost", `admin_lost`, grows},
	{"WebhooksDelayed", `backlog_age`, isHuge},
	{"WebhooksDropped", `webhook_dropped`, grows},
	{"ExternalNATSDown", `external_nats_active`, isZero},
	{"ExternalStreamBehind", `stream_lag`, isHuge},
	{"ExternalStreamWaiting", `waiting_conversations`, isHuge},
	{"CertificateExpiring", `certificate_end`, "86400x20 8640000x20"},
}

// The rules get the series, labels and limits of a real node. Only the faulty values are made up.
func TestChartAlertsFireAndClearOnRealSeries(t *testing.T) {
	t.Parallel()
	dir, samples := t.TempDir(), scrapeNodeWithAllFeatures(t)
	samples["up"] = 1
	text := run(t, "helm", "template", "a", chart, `--set=prometheusRule.enabled=true,prometheusRule.selector=job="j"`, "-s", "templates/prometheusrule.yaml")
	_, rules, _ := strings.Cut(text, "\nspec:\n")
	type fields = map[string]any
	var tests []fields
	covered := map[string]bool{}
	for _, f := range faults {
		covered[f.alert] = true
		var input []fields
		faulty := regexp.MustCompile(f.series)
		for series, value := range samples {
			values := fmt.Sprintf("%fx40", value)
			if faulty.MatchString(series) {
				values = f.values
			}
			if name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{"); strings.Contains(rules, name+"{") {
				input = append(input, fields{"series": name + `{job="j",instance="i",` + labels + "}", "values": values})
			}
		}
		firing := `group(ALERTS{alertstate="firing",alertname="Statuswire` + f.alert + `"})`
		tests = append(tests, fields{"interval": "1m", "input_series": input, "promql_expr_test": []fields{
			{"expr": firing, "eval_time": "20m", "exp_samples": []fields{{"labels": "{}", "value": 1}}},
			{"expr": firing, "eval_time": "40m"},
		}})
	}
	if alerts := strings.Count(rules, "alert: "); len(covered) != alerts {
		t.Errorf("there are faults for %d of %d alerts", len(covered), alerts)
	}
	file, err := yaml.Marshal(fields{"rule_files": []string{write(t, dir+"/rules.yaml", rules)}, "tests": tests})
	testkit.Must(t, err)
	run(t, "promtool", "test", "rules", write(t, dir+"/tests.yaml", string(file)))
}

func scrapeNodeWithAllFeatures(t *testing.T) map[string]float64 {
	dir := t.TempDir()
	cert, key := certificatetest.New(t, dir).Write(t, dir, "localhost")
	data := startRenderedCluster(t,
		fmt.Sprintf("tls { cert_file: %q, key_file: %q }", cert, key),
		fmt.Sprintf(`directory { kind: postgres, url: "postgres://u@%s/d", access: "select $1 = $2" }`, addresstest.Free(t)),
		fmt.Sprintf(`external_nats { urls: [%q] }`, addresstest.Free(t)),
		fmt.Sprintf(`webhooks: [{ url: "http://%s/", secret_file: %q }]`, addresstest.Free(t), write(t, dir+"/secret", "whsec_"+strings.Repeat("c2VjcmV0", 6))))
	var at struct{ Metrics string }
	testkit.Must(t, json.Unmarshal([]byte(read(t, data[0]+"/endpoints.json")), &at))
	samples := map[string]float64{}
	for line := range strings.SplitSeq(run(t, "curl", "--fail", "--silent", at.Metrics), "\n") {
		i := strings.LastIndexByte(line, ' ')
		if !strings.HasPrefix(line, "#") {
			value, err := strconv.ParseFloat(line[i+1:], 64)
			testkit.Must(t, err)
			samples[line[:i]] = value
		}
	}
	return samples
}
