package dist

import (
	"encoding/base64"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const chart = "../../deploy/helm"

var allFeatureFlags = []string{"--set", "data.replicas=3,edge.replicas=1,ingress.enabled=true,ingress.tlsSecretName=web,serviceMonitor.enabled=true"}

// run returns a command's standard output, and fails the test if the command fails.
func run(t *testing.T, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v\n%s%s", args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func wantFailure(t *testing.T, reason string, args ...string) {
	t.Helper()
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err == nil || !strings.Contains(string(out), reason) {
		t.Errorf("%q: want a failure with %q, got %v\n%s", args, reason, err, out)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	testkit.Must(t, err)
	return string(text)
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	testkit.Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	testkit.Must(t, os.WriteFile(path, []byte(text), 0o640))
	return path
}

func binary() string { return os.Getenv("STATUSWIRE_BIN") }

// object holds the fields of a Kubernetes object that the tests read.
type object struct {
	Kind     string
	Metadata struct {
		Name        string
		Annotations map[string]string
	}
	Data map[string]string
	Spec struct {
		Template struct {
			Metadata struct{ Annotations, Labels map[string]string }
			Spec     struct {
				Grace      int              `yaml:"terminationGracePeriodSeconds"`
				Account    string           `yaml:"serviceAccountName"`
				Priority   string           `yaml:"priorityClassName"`
				Spread     []map[string]any `yaml:"topologySpreadConstraints"`
				Containers []struct {
					Startup   probe `yaml:"startupProbe"`
					Liveness  probe `yaml:"livenessProbe"`
					Readiness probe `yaml:"readinessProbe"`
					Resources struct{ Requests struct{ Memory string } }
				}
			}
		}
	}
}

type probe struct{ Exec struct{ Command []string } }

// render returns the chart's objects by kind. If a kind occurs more than once, the last object
// wins.
func render(t *testing.T, release string, flags ...string) map[string]object {
	t.Helper()
	objects := map[string]object{}
	decoder := yaml.NewDecoder(strings.NewReader(run(t, append([]string{"helm", "template", release, chart}, flags...)...)))
	for {
		var o object
		err := decoder.Decode(&o)
		if errors.Is(err, io.EOF) {
			return objects
		}
		testkit.Must(t, err)
		objects[o.Kind] = o
	}
}

func mountKeys(t *testing.T, secret object) string {
	t.Helper()
	dir := t.TempDir()
	for name, encoded := range secret.Data {
		key, err := base64.StdEncoding.DecodeString(encoded)
		testkit.Must(t, err)
		write(t, filepath.Join(dir, "..data", name), string(key))
		testkit.Must(t, os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)))
	}
	return dir
}

func checkConfig(t *testing.T, settings, nats string) {
	t.Helper()
	dir := t.TempDir()
	run(t, "env", "HOSTNAME=node1", binary(), "check", "--config", write(t, dir+"/statuswire.conf", settings), "--nats", write(t, dir+"/nats.conf", nats))
}
