package repo_test

import (
	"os"
	"regexp"
	"testing"
)

// serve exits with 1 when its store is stuck. Kubernetes always restarts the pods of the chart's workloads.
func TestSupervisorsRestartAServerThatFailed(t *testing.T) {
	for file, setting := range map[string]string{
		"deploy/systemd/statuswire.service": `(?m)^Restart=(on-failure|always)$`,
		"deploy/compose.yaml":               `(?m)^  restart: (unless-stopped|always|on-failure)$`,
	} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !regexp.MustCompile(setting).Match(text) {
			t.Errorf("%s has no line that matches %s", file, setting)
		}
	}
}
