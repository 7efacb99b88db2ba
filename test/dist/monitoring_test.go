//go:build monitoring && linux

package dist

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestAlertUnitTests(t *testing.T) {
	t.Parallel()
	run(t, "promtool", "check", "rules", alertsFile)
	run(t, "promtool", "test", "rules", alertTestsFile)
}

// standardMetrics come from Prometheus and its Go client, so the reference has no row for them.
var standardMetrics = []string{"up", "go_gc_gomemlimit_bytes", "process_resident_memory_bytes"}

func TestAlertsHaveTestsRunbookEntriesAndKnownMetrics(t *testing.T) {
	t.Parallel()
	var alerts ruleFile
	testkit.Must(t, yaml.Unmarshal([]byte(read(t, alertsFile)), &alerts))
	const page = "docs/how-to/troubleshoot.md"
	// A test in package metrics keeps the reference in sync with the served metrics.
	runbook, reference, tests := read(t, "../../"+page), read(t, "../../docs/reference/metrics.md"), read(t, alertTestsFile)
	rules := alerts.Groups[0].Rules
	if entries := strings.Count(runbook, "\n### Statuswire"); entries != len(rules) || entries == 0 {
		t.Errorf("%s has %d entries for %d alerts", page, entries, len(rules))
	}
	for _, rule := range rules {
		if link := rule.Annotations["runbook_url"]; !strings.HasSuffix(link, "/"+page+"#"+strings.ToLower(rule.Alert)) || !strings.Contains(runbook, "\n### "+rule.Alert+"\n") {
			t.Errorf("%s: %q is not its entry in %s", rule.Alert, link, page)
		}
		if !strings.Contains(tests, "alertname: "+rule.Alert+"\n") {
			t.Errorf("%s has no unit test", rule.Alert)
		}
		for _, m := range selectedMetric.FindAllStringSubmatch(rule.Expr, -1) {
			if !slices.Contains(standardMetrics, m[1]) && !strings.Contains(reference, "\n| `"+m[1]+"` |") && !strings.Contains(reference, "\n| `"+m[1]+"{") {
				t.Errorf("%s uses the unknown metric %s", rule.Alert, m[1])
			}
		}
	}
}

func TestDashboardQueriesReturnData(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	start(t, binary(), "serve", "--demo", "--data", data, "--http", "127.0.0.1:0", "--nats-listen", addresstest.Free(t))
	retryCommand(t, "test", "-e", data+"/endpoints.json")
	var at struct{ WS, NATS, Metrics string }
	testkit.Must(t, json.Unmarshal([]byte(read(t, data+"/endpoints.json")), &at))
	metrics, err := url.Parse(at.Metrics)
	testkit.Must(t, err)
	config := write(t, filepath.Join(t.TempDir(), "prometheus.yml"), fmt.Sprintf(
		"scrape_configs: [{job_name: demo, scrape_interval: 2s, static_configs: [{targets: [%q]}]}]\n", metrics.Host))
	prometheus := addresstest.Free(t)
	start(t, "prometheus", "--config.file", config, "--storage.tsdb.path", t.TempDir(), "--web.listen-address", prometheus)

	key, err := nats.NkeyOptionFromSeed(keys.ServiceFile(data))
	testkit.Must(t, err)
	service, err := nats.Connect(at.NATS, key, nats.Timeout(time.Minute))
	testkit.Must(t, err)
	defer service.Close()
	missing := dashboardQueries(t)
	for deadline := time.Now().Add(3 * time.Minute); len(missing) > 0; time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			t.Fatalf("no data for:\n%s", strings.Join(missing, "\n"))
		}
		// Quantiles need a login and a delivery between two scrapes.
		if err := loginAndReceive(service, at.WS, run(t, binary(), "token", "--user", "alice", "--data", data)); err != nil {
			t.Log(err)
		}
		missing = slices.DeleteFunc(missing, func(query string) bool { return hasData(t, prometheus, query) })
	}
}

// dashboardQueries returns the queries of the panels and variables, as Grafana would send them.
func dashboardQueries(t *testing.T) (queries []string) {
	var dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct {
			Type, Title string
			Targets     []struct {
				Expr    string
				Instant bool
			}
		}
	}
	testkit.Must(t, json.Unmarshal([]byte(read(t, dashboardFile)), &dashboard))
	variables := strings.NewReplacer("$job", "demo", "$instance", ".+", "$__rate_interval", "5m")
	labelValues := regexp.MustCompile(`^label_values\((.+), (\w+)\)$`)
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			queries = append(queries, variables.Replace(labelValues.ReplaceAllString(v.Query, "count by ($2) ($1)")))
		}
	}
	for _, panel := range dashboard.Panels {
		if len(panel.Targets) == 0 && panel.Type != "row" {
			t.Errorf("panel %q has no query", panel.Title)
		}
		for _, target := range panel.Targets {
			if panel.Type == "stat" && !target.Instant {
				t.Errorf("panel %q has a range query, so it keeps its last value when all nodes are down", panel.Title)
			}
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	t.Logf("%d queries", len(queries))
	return queries
}

// loginAndReceive logs in over WebSocket and receives a status.
func loginAndReceive(service *nats.Conn, address, token string) error {
	browser, err := nats.Connect(address, nats.Token(token), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		return err
	}
	defer browser.Close()
	sub, err := browser.SubscribeSync("status.demo.*")
	if err == nil {
		err = browser.FlushTimeout(testkit.WaitLimit)
	}
	if err == nil {
		err = service.Publish("status.demo.info", []byte(`{"text":"hello"}`))
	}
	if err == nil {
		_, err = sub.NextMsg(10 * time.Second)
	}
	return err
}

// hasData reports whether the query returns a number. It is false while Prometheus starts.
func hasData(t *testing.T, prometheus, query string) bool {
	res, err := http.PostForm("http://"+prometheus+"/api/v1/query", url.Values{"query": {query}})
	if err != nil {
		return false
	}
	defer res.Body.Close()
	var reply struct {
		Error string
		Data  struct{ Result []struct{ Value [2]any } }
	}
	err = json.NewDecoder(res.Body).Decode(&reply)
	if res.StatusCode == http.StatusBadRequest || res.StatusCode == http.StatusUnprocessableEntity {
		t.Fatalf("%s: %s", query, reply.Error)
	}
	return err == nil && len(reply.Data.Result) > 0 && reply.Data.Result[0].Value[1] != "NaN"
}
