package metrics_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"

	"github.com/statuswire/statuswire/internal/observability/metrics"
)

var update = flag.Bool("update", false, "rewrite the tables of docs/reference/metrics.md")

const page = "../../../docs/reference/metrics.md"

// TestReferenceMatchesRegistry checks that docs/reference/metrics.md lists exactly the
// registered metrics, by type and name, with their labels and help texts.
func TestReferenceMatchesRegistry(t *testing.T) {
	m := newUncached(metrics.Options{Sources: allSources()})
	all := families(t, m)
	rows := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		case strings.HasPrefix(name, "statuswire_"):
			f := all[name]
			rows[f.GetType().String()] += fmt.Sprintf("| `%s%s` | %s |\n", name, labelsOf(f), f.GetHelp())
		case strings.HasPrefix(name, "go_"), strings.HasPrefix(name, "process_"):
		default:
			t.Errorf("%s has no statuswire_, go_ or process_ prefix", name)
		}
	}
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	start, end := strings.Index(string(b), "| Counter |"), strings.Index(string(b), "## Label values")
	if start < 0 || end < start {
		t.Fatalf("%s has no metrics tables", page)
	}
	wanted := string(b[:start])
	for _, kind := range slices.Sorted(maps.Keys(rows)) {
		wanted += fmt.Sprintf("| %s | Description |\n|---|---|\n%s\n", kind[:1]+strings.ToLower(kind[1:]), rows[kind])
	}
	wanted += string(b[end:])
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
	_, section, ok := strings.Cut(string(b), "### Refusal reasons")
	if !ok {
		t.Fatalf("%s has no list of reasons", page)
	}
	var got []string
	for _, m := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(section, -1) {
		got = append(got, m[1])
	}
	var wanted []string
	for _, r := range metrics.Refusals() {
		wanted = append(wanted, string(r))
	}
	slices.Sort(got)
	slices.Sort(wanted)
	if !slices.Equal(got, wanted) {
		t.Errorf("the page has\n%v\nthe code has\n%v", got, wanted)
	}
}

func labelsOf(f *dto.MetricFamily) string {
	names := map[string]bool{}
	for _, m := range f.GetMetric() {
		for _, l := range m.GetLabel() {
			names[l.GetName()] = true
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "{" + strings.Join(slices.Sorted(maps.Keys(names)), ",") + "}"
}

// A label's cardinality must not grow with the number of users, conversations or addresses.
func TestLabelNamesAreAllowlisted(t *testing.T) {
	allowed := []string{"category", "from", "reason", "dry_run", "verdict", "result", "endpoint", "direction", "stream", "state", "version", "revision", "goversion", "node", "self", "receiver", "use", "file"}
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
