package buildinfo

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var update = flag.Bool("update", false, "copy VERSION into the manifests")

const npmVersion = `"(?:name": "@statuswire/client",|node_modules/@statuswire/client": \{)\s+"version": "`

// manifests lists the files that must hold the version as a literal, with a regular expression
// for the text before it.
var manifests = []struct{ glob, before string }{
	{"client/package.json", npmVersion},
	{"client/package-lock.json", npmVersion},
	{"examples/*/package-lock.json", npmVersion},
	{"client/src/nats/operations.ts", `^export const version = "`},
	{"python/pyproject.toml", `^version = "`},
	{"deploy/helm/Chart.yaml", `^version: `},
	{"deploy/helm/Chart.yaml", `^appVersion: `},
	{"internal/protocol/openapi/openapi.yaml", `^  version: "`},
}

func TestManifestsHaveTheVersion(t *testing.T) {
	t.Parallel()
	want := strings.TrimSpace(sourceVersion)
	if !regexp.MustCompile(`^\d+\.\d+\.\d+$`).MatchString(want) {
		t.Fatalf("VERSION is %q: use MAJOR.MINOR.PATCH, which Go, npm, Python and Helm all spell alike", want)
	}
	for _, m := range manifests {
		literal := regexp.MustCompile(`(?m)(` + m.before + `)[^"\s]+`)
		files, err := filepath.Glob(filepath.Join("../../..", m.glob))
		testkit.Must(t, err)
		found := false
		for _, file := range files {
			text, err := os.ReadFile(file)
			testkit.Must(t, err)
			found = found || literal.Match(text)
			switch updated := literal.ReplaceAll(text, []byte("${1}"+want)); {
			case bytes.Equal(updated, text):
			case *update:
				testkit.Must(t, os.WriteFile(file, updated, 0o644))
			default:
				t.Errorf("%s does not have version %s: run go test ./internal/platform/buildinfo -update, then make page", file, want)
			}
		}
		if !found {
			t.Errorf("%s has no version after %s", m.glob, m.before)
		}
	}
}
