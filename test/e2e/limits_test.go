//go:build e2e

package e2e

import (
	"strings"
	"testing"

	statuswireroot "github.com/statuswire/statuswire"
)

// wantMetrics compares metric samples. A missing sample counts as 0.
func wantMetrics(t *testing.T, got, want map[string]float64) {
	t.Helper()
	for name, n := range want {
		if got[name] != n {
			t.Errorf("%s is %v, want %v", name, got[name], n)
		}
	}
}

func refusalMetric(reason, dryRun string) string {
	return `statuswire_refusals_total{dry_run="` + dryRun + `",reason="` + reason + `"}`
}

func TestConnectionLimitsWithUnmodifiedClients(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, `
trusted_proxies: ["127.0.0.1"]
limits {
  connections_per_user: 3
  connections_per_address: 5
  failed_logins: 4
  operations: 30
  queue: 128KB
}`))
	got := nodeTestsWithLedger(t, s, "configured/connections.mjs")
	// Each count is doubled, because the script runs with two clients.
	wantMetrics(t, got, map[string]float64{
		refusalMetric("connections_per_user", "false"):    2 * 2,
		refusalMetric("connections_per_address", "false"): 2 * 2,
		refusalMetric("failed_logins", "false"):           2 * 1,
		refusalMetric("token", "false"):                   2 * 8,
		refusalMetric("operations", "false"):              2,
		"statuswire_slow_closes_total":                    2,
	})
}

// Without the limit, a user with many conversations could force a login decision per request.
func TestGrantChangesLimitBoundsLoginDecisions(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "limits { grant_changes: 10 }"))
	got := nodeTestsWithLedger(t, s, "configured/grants.mjs")
	wantMetrics(t, got, map[string]float64{
		refusalMetric("grant_changes", "false"):                2 * 4,
		`statuswire_callout_verdicts_total{verdict="granted"}`: 2 * (1 + 10),
	})
}

// A SUB beyond the fan-out's NATS subscription limit must fail. If it succeeded, its statuses
// would arrive half a minute late.
func TestSubscribeBeyondUpstreamLimitIsRejected(t *testing.T) {
	t.Parallel()
	shipped := string(statuswireroot.DefaultNATSConfig())
	const limit = "max_subscriptions: 250000"
	lowered := strings.Replace(shipped, limit, "max_subscriptions: 64", 1)
	if lowered == shipped {
		t.Fatalf("nats.conf has no %s", limit)
	}
	s := startStatuswire(t, "--nats", writeConfig(t, lowered), "--config", writeConfig(t, `
limits { categories: 1000, categories_per_conversation: 1000, subscriptions: 1000, subscription_changes: 10000, operations: 1000 }`))
	got := nodeTestsWithLedger(t, s, "configured/full.mjs")
	wantMetrics(t, got, map[string]float64{
		refusalMetric("unavailable", "false"):   2,
		"statuswire_fanout_subscriptions_limit": 64,
	})
	for text, n := range map[string]int{"upstream subscriptions are close to the limit": 2, "upstream subscription limit reached": 2} {
		if got := strings.Count(s.Log(), text); got != n { // once for each of the two clients, which run sequentially
			t.Errorf("%d lines of the log say %q, want %d", got, text, n)
		}
	}
}

func TestDryRunLimitsCountWithoutRejecting(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, `
limits {
  categories: 2
  count_wildcards: true
  subscriptions: 3
  subscription_changes: 4
  connections_per_user: 2
  dry_run: ["categories", "subscriptions", "subscription_changes", "connections_per_user"]
}`))
	got := nodeTestsWithLedger(t, s, "configured/dryrun.mjs")
	wantMetrics(t, got, map[string]float64{
		refusalMetric("categories", "true"):            2 * 4,
		refusalMetric("subscriptions", "true"):         2 * 9,
		refusalMetric("subscription_changes", "true"):  2 * 2,
		refusalMetric("connections_per_user", "true"):  2 * 3,
		refusalMetric("categories", "false"):           0,
		refusalMetric("subscriptions", "false"):        0,
		refusalMetric("subscription_changes", "false"): 0,
		refusalMetric("connections_per_user", "false"): 0,
	})
}

// TestPendingRequestsAreLimited removes the edge's permission to reply, so that requests stay
// pending.
func TestPendingRequestsAreLimited(t *testing.T) {
	t.Parallel()
	text := string(statuswireroot.DefaultNATSConfig())
	begin := strings.Index(text, "{ nkey: $EDGE_KEY")
	if begin < 0 {
		t.Fatal("nats.conf has no edge")
	}
	const replyPermission = `"_INBOX_gateway.>", `
	muted := text[:begin] + strings.Replace(text[begin:], replyPermission, "", 1)
	if muted == text {
		t.Fatalf("the edge may not publish %s", replyPermission)
	}
	s := startStatuswire(t, "--nats", writeConfig(t, muted))
	got := nodeTestsWithLedger(t, s, "configured/silent.mjs")
	wantMetrics(t, got, map[string]float64{refusalMetric("requests", "false"): 2})
}
