//go:build linux

package dist

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startRenderedNode serves a role's configuration files on free ports, after replacing the pairs
// of old and new text. It returns the data directory.
func startRenderedNode(t *testing.T, files map[string]string, keys, name, role string, pairs ...string) string {
	t.Helper()
	for _, port := range []string{"8080", "8081", "4222", "9464"} {
		pairs = append(pairs, "0.0.0.0:"+port, addresstest.Free(t))
	}
	local, dir := strings.NewReplacer(pairs...), t.TempDir()
	testkit.Must(t, os.MkdirAll(dir+"/data/lost+found", 0o770))
	start(t, "env", "HOSTNAME="+name, binary(), "serve", "--data", dir+"/data", "--keys", keys,
		"--config", write(t, dir+"/statuswire.conf", local.Replace(files["statuswire.conf"])),
		"--nats", write(t, dir+"/nats.conf", local.Replace(files["nats-"+role+".conf"])))
	return dir + "/data"
}

// startRenderedCluster returns the data directories of three ready data nodes and an edge. It
// appends settings to the chart's statuswire.conf.
func startRenderedCluster(t *testing.T, settings ...string) (data []string) {
	t.Helper()
	objects := render(t, "statuswire", append([]string{"-n", "test"}, allFeatureFlags...)...)
	files, keys := objects["ConfigMap"].Data, mountKeys(t, objects["Secret"])
	files["statuswire.conf"] += strings.Join(settings, "\n")
	routes := []string{addresstest.Free(t), addresstest.Free(t), addresstest.Free(t), addresstest.Free(t)}
	for i, role := range []string{"data", "data", "data", "edge"} {
		pairs := []string{"0.0.0.0:6222", routes[i]}
		for n := range 3 {
			pairs = append(pairs, fmt.Sprintf("statuswire-%d.statuswire-headless.test.svc:6222", n), routes[n])
		}
		data = append(data, startRenderedNode(t, files, keys, fmt.Sprint("statuswire-", i), role, pairs...))
	}
	for _, dir := range data {
		retryCommand(t, "test", "-e", dir+"/endpoints.json")
		retryCommand(t, binary(), "health", "--data", dir)
	}
	return data
}
