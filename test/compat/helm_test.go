//go:build compat && deploy

package compat

import (
	"errors"
	"io"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// manifest holds the fields of a Kubernetes object that the test reads.
type manifest struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     map[string]any
}

// customValuePattern matches the "my-…" values in testdata/helm-values.yaml.
var customValuePattern = regexp.MustCompile(`\bmy-[a-z-]+`)

func TestHelmReleasedValuesStillWork(t *testing.T) {
	t.Parallel()
	for name, values := range map[string]string{
		"defaults":     filepath.Join(chartOf(latest.Source(t)), "values.yaml"),
		"every option": filepath.Join("testdata", "helm-values.yaml"),
	} {
		t.Run(name, func(t *testing.T) {
			_, released := renderChart(t, latest.Source(t), values)
			text, current := renderChart(t, repoRoot(t), values)
			for _, word := range missingFrom(customValuePattern.FindAllString(text, -1), customValuePattern.FindAllString(readFile(t, values), -1)) {
				t.Errorf("the value %s has no effect", word)
			}
			checkUpgradable(t, released, current)
			t.Run("current chart", func(t *testing.T) { checkRenderedConfig(t, current) })
			t.Run("released chart with a new image", func(t *testing.T) { checkRenderedConfig(t, released) })
		})
	}
}

// renderChart returns the manifests as text, and by "Kind/name".
func renderChart(t *testing.T, source, values string) (string, map[string]manifest) {
	t.Helper()
	text, err := output(".", "helm", "template", "statuswire", chartOf(source), "--values", values)
	testkit.Must(t, err)
	all := map[string]manifest{}
	for documents := yaml.NewDecoder(strings.NewReader(text)); ; {
		var m manifest
		err := documents.Decode(&m)
		if errors.Is(err, io.EOF) {
			return text, all
		}
		testkit.Must(t, err)
		all[m.Kind+"/"+m.Metadata.Name] = m
	}
}

// checkUpgradable checks that an upgrade deletes no object, and keeps the fields that
// Kubernetes does not allow to change or that determine size and exposure.
func checkUpgradable(t *testing.T, released, current map[string]manifest) {
	kept := map[string][]string{
		"StatefulSet": {"replicas", "selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"},
		"Deployment":  {"replicas", "selector"},
		"Service":     {"type", "clusterIP"},
	}
	for name, before := range released {
		now, ok := current[name]
		if !ok {
			t.Errorf("%s is gone", name)
			continue
		}
		for _, field := range kept[before.Kind] {
			if !reflect.DeepEqual(now.Spec[field], before.Spec[field]) {
				t.Errorf("%s: spec.%s is %v, was %v", name, field, now.Spec[field], before.Spec[field])
			}
		}
	}
}

// checkRenderedConfig validates each role's configuration files with the current binary.
func checkRenderedConfig(t *testing.T, manifests map[string]manifest) {
	files := manifests["ConfigMap/statuswire"].Data
	if files["statuswire.conf"] == "" || files["nats-data.conf"] == "" {
		t.Fatalf("the ConfigMap has only %q", files)
	}
	const mount = "/etc/statuswire/secrets/my-certificate/"
	dir := t.TempDir()
	cert, key := certificatetest.New(t, dir).Write(t, dir, "localhost")
	settings := tempFile(t, "statuswire.conf", strings.NewReplacer(mount+"tls.crt", cert, mount+"tls.key", key).Replace(files["statuswire.conf"]))
	for name, text := range files {
		if strings.HasPrefix(name, "nats-") {
			_, err := output(dir, "env", "HOSTNAME=statuswire-0", currentBinary(t), "check", "--config", settings, "--nats", tempFile(t, name, text))
			testkit.Must(t, err)
		}
	}
}
