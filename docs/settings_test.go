package docs_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/conf"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/config"
)

// row matches one line of a settings table in configuration.md. Settings with the same default
// can share a line, and a table without a column for ranges has them in the description.
//
//	| `limits.subscriptions` | `64` | 1 to 100000 | description |
var row = regexp.MustCompile("(?m)^\\| `([a-z_.`, ]+)` \\| `([^`]*)` \\| ([^|]+) \\|")

// TestConfigurationReferenceHasEverySetting compares the tables with statuswire.conf, which
// package config tests against the parser: the same keys, order and defaults, and the
// ranges that the parser reports.
func TestConfigurationReferenceHasEverySetting(t *testing.T) {
	page, err := os.ReadFile("reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	shipped := settings(t)
	var documented, all []string
	for _, m := range row.FindAllStringSubmatch(string(page), -1) {
		value, allowed := m[2], strings.ReplaceAll(m[3], "`", "")
		if value == "true" || value == "false" {
			allowed = "true or false"
		}
		for key := range strings.SplitSeq(m[1], "`, `") {
			documented = append(documented, key)
			if want, ok := shipped.byKey[key]; ok && value != want {
				t.Errorf("configuration.md: the default of %s is %s, not %s", key, want, value)
			}
			if want := allowedRange(key); want != "" && !regexp.MustCompile(`\b`+regexp.QuoteMeta(want)+`\b`).MatchString(allowed) {
				t.Errorf("configuration.md: %s may be %q, not %q", key, want, allowed)
			}
		}
	}
	all = shipped.keys
	if !slices.Equal(documented, all) {
		t.Errorf("configuration.md has the settings\n%s\nstatuswire.conf has\n%s", strings.Join(documented, "\n"), strings.Join(all, "\n"))
	}
}

// TestDocumentedDependentLimits checks the rules that configuration.md gives for limits.queue and
// limits.dry_run, which no range expresses.
func TestDocumentedDependentLimits(t *testing.T) {
	valid := map[string]bool{
		"queue: 68KB": true, "queue: 67KB": false,
		"queue: 96KB, control_line: 32KB": true, "queue: 95KB, control_line: 32KB": false,
	}
	keys := settings(t).keys
	for _, key := range keys[:slices.Index(keys, "limits.dry_run")] {
		if name, ok := strings.CutPrefix(key, "limits."); ok {
			valid[fmt.Sprintf("dry_run: [%q]", name)] = name != "latest"
		}
	}
	for limits, want := range valid {
		if _, err := config.Parse("test.conf", []byte("limits { "+limits+" }")); (err == nil) != want {
			t.Errorf("%s: error %v, want valid = %t", limits, err, want)
		}
	}
}

type shippedSettings struct {
	keys  []string
	byKey map[string]string // values as written in the file
}

var (
	blockStart = regexp.MustCompile(`^([a-z_]+) \{$`)
	value      = regexp.MustCompile(`^ *([a-z_]+): (.+)$`)
)

// settings reads the default file line by line, to preserve the order of its keys.
func settings(t *testing.T) shippedSettings {
	t.Helper()
	if _, err := conf.Parse(string(statuswire.DefaultConfig())); err != nil {
		t.Fatal(err)
	}
	s := shippedSettings{byKey: map[string]string{}}
	block := ""
	for line := range strings.Lines(string(statuswire.DefaultConfig())) {
		line = strings.TrimRight(line, "\n")
		if m := blockStart.FindStringSubmatch(line); m != nil {
			block = m[1] + "."
		} else if line == "}" {
			block = ""
		} else if m := value.FindStringSubmatch(line); m != nil {
			s.keys = append(s.keys, block+m[1])
			s.byKey[block+m[1]] = m[2]
		}
	}
	return s
}

var mustBe = regexp.MustCompile(`it must be (\S+ to \S+|true or false|close or keep)$`)

// allowedRange returns the valid range that the parser reports for a setting, or "" if it
// reports none.
func allowedRange(key string) string {
	text := fmt.Sprintf("%s: -1", key)
	if block, name, ok := strings.Cut(key, "."); ok {
		text = fmt.Sprintf("%s { %s: -1 }", block, name)
	}
	_, err := config.Parse("test.conf", []byte(text))
	if err == nil {
		return ""
	}
	if m := mustBe.FindStringSubmatch(err.Error()); m != nil {
		return m[1]
	}
	return ""
}
