package metrics_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"

	"github.com/statuswire/statuswire/internal/observability/metrics"
)

var update = flag.Bool("update", false, "rewrite the tables of docs/reference/metrics.md")

const (
	page               = "../../../docs/reference/metrics.md"
	metricsTableHeader = "| Name | Type | Labels | Description |\n|---|---|---|---|\n"
	reasonsTableHeader = "| Reason | Meaning |\n|---|---|\n"
)

// TestReferenceMatchesRegistry checks that docs/reference/metrics.md lists exactly the
// registered metrics, sorted by name, with their types, labels and help texts.
func TestReferenceMatchesRegistry(t *testing.T) {
	m := newUncached(metrics.Options{Sources: allSources()})
	all := families(t, m)
	var rows strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		case strings.HasPrefix(name, "statuswire_"):
			f := all[name]
			fmt.Fprintf(&rows, "| `%s` | %s | %s | %s |\n", name, strings.ToLower(f.GetType().String()), labelsOf(f), f.GetHelp())
		case strings.HasPrefix(name, "go_"), strings.HasPrefix(name, "process_"):
		default:
			t.Errorf("%s has no statuswire_, go_ or process_ prefix", name)
		}
	}
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, ok := strings.Cut(string(b), metricsTableHeader)
	if !ok {
		t.Fatalf("%s has no metrics table", page)
	}
	tail := rest[strings.Index(rest, "\n\n")+1:]
	wanted := head + metricsTableHeader + rows.String() + tail
	if *update {
		if err := os.WriteFile(page, []byte(wanted), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if wanted != string(b) {
		t.Errorf("the table in %s does not match the registry: go test ./internal/observability/metrics -update", page)
	}
}

func TestReferenceListsEveryRefusalReason(t *testing.T) {
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, table, ok := strings.Cut(string(b), reasonsTableHeader)
	if !ok {
		t.Fatalf("%s has no table of reasons", page)
	}
	table, _, _ = strings.Cut(table, "\n\n")
	var got []string
	for line := range strings.Lines(table) {
		got = append(got, strings.Split(line, "`")[1])
	}
	var wanted []string
	for _, r := range metrics.Refusals() {
		wanted = append(wanted, string(r))
	}
	if !slices.Equal(got, wanted) {
		t.Errorf("the page has\n%v\nthe code has\n%v", got, wanted)
	}
}

func labelsOf(f *dto.MetricFamily) string {
	names := map[string]bool{}
	for _, m := range f.GetMetric() {
		for _, l := range m.GetLabel() {
			names["`"+l.GetName()+"`"] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(names)), " ")
}

// A label's cardinality must not grow with the number of users, conversations or addresses.
func TestLabelNamesAreAllowlisted(t *testing.T) {
	allowed := []string{"category", "from", "reason", "dry_run", "verdict", "result", "endpoint", "direction", "stream", "state", "version", "revision", "goversion", "node", "self", "receiver"}
	for name, f := range families(t, newUncached(metrics.Options{Sources: allSources()})) {
		if !strings.HasPrefix(name, "statuswire_") {
			continue
		}
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if !slices.Contains(allowed, l.GetName()) {
					t.Errorf("%s has the label %s: bound its values, then add it here", name, l.GetName())
				}
			}
		}
	}
}
