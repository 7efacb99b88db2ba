//go:build linux

package dist

import "regexp"

const (
	alertsFile     = chart + "/monitoring/alerts.yaml"
	alertTestsFile = chart + "/monitoring/alerts_test.yaml"
	dashboardFile  = chart + "/monitoring/dashboard.json"
)

type ruleFile struct {
	Groups []struct {
		Rules []struct {
			Alert, Expr string
			Annotations map[string]string
		}
	}
}

var selectedMetric = regexp.MustCompile(`\b(up|go_\w+|process_\w+|statuswire_\w+?)(?:_bucket)?\b(\{[^}]*\})?`)
