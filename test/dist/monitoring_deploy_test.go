//go:build deploy && linux

package dist

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestChartRendersAlertsAndDashboard(t *testing.T) {
	t.Parallel()
	const enabled = "--set=serviceMonitor.enabled=true,prometheusRule.enabled=true,prometheusRule.labels.team=ops,grafanaDashboard.enabled=true"
	template := func(name string) []byte {
		return []byte(run(t, "helm", "template", "a", chart, "--namespace", "n", enabled, "--show-only", "templates/"+name))
	}
	run(t, "helm", "lint", "--strict", chart, enabled)
	wantFailure(t, "needs serviceMonitor.enabled", "helm", "template", "a", chart, "--set=prometheusRule.enabled=true")

	var source ruleFile
	var rendered struct{ Spec ruleFile }
	testkit.Must(t, yaml.Unmarshal([]byte(read(t, alertsFile)), &source))
	testkit.Must(t, yaml.Unmarshal(template("prometheusrule.yaml"), &rendered))
	const release = `namespace="n", job="a-statuswire-internal"`
	for i, rule := range source.Groups[0].Rules {
		if rule.Alert == "StatuswireNodeMissing" {
			source.Groups[0].Rules[i].Expr += ` or on () (count by (namespace) (statuswire_build_info{job!=""}) < 1 or absent(statuswire_build_info{job!=""}))`
		}
	}
	if got, want := fmt.Sprint(rendered.Spec), strings.ReplaceAll(fmt.Sprint(source), `job!=""`, release); got != want {
		t.Errorf("the chart has\n%s\nwant\n%s", got, want)
	}
	for _, rule := range rendered.Spec.Groups[0].Rules {
		for _, m := range selectedMetric.FindAllStringSubmatch(rule.Expr, -1) {
			if !strings.Contains(m[2], release) {
				t.Errorf("%s: %s is not limited to the release", rule.Alert, m[0])
			}
		}
	}
	if services := template("services.yaml"); !strings.Contains(string(services), "name: a-statuswire-internal\n") {
		t.Errorf("no service has the job's name:\n%s", services)
	}
	var dashboard object
	testkit.Must(t, yaml.Unmarshal(template("dashboard.yaml"), &dashboard))
	if strings.TrimSpace(dashboard.Data["statuswire.json"]) != strings.TrimSpace(read(t, dashboardFile)) {
		t.Error("the chart's dashboard differs from the file")
	}
}
