//go:build deploy && dist && linux

package dist

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestChartOnAPIServer(t *testing.T) {
	t.Parallel()
	dir, token := t.TempDir(), rand.Text()
	etcd, peer, api := "http://"+addresstest.Free(t), "http://"+addresstest.Free(t), addresstest.Free(t)
	host, port, _ := net.SplitHostPort(api)
	start(t, "etcd", "--listen-client-urls", etcd, "--advertise-client-urls", etcd, "--listen-peer-urls", peer,
		"--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	key := write(t, dir+"/sa.key", run(t, "openssl", "genrsa", "2048"))
	start(t, "kube-apiserver", "--etcd-servers", etcd, "--bind-address", host, "--advertise-address", host, "--secure-port", port,
		"--endpoint-reconciler-type=none", "--cert-dir", dir, "--service-cluster-ip-range=10.96.0.0/24",
		"--service-account-issuer=test", "--service-account-key-file", key, "--service-account-signing-key-file", key,
		"--token-auth-file", write(t, dir+"/tokens", token+",admin,1,system:masters\n"))
	config := "--kubeconfig=" + write(t, dir+"/config", fmt.Sprintf(`{"apiVersion":"v1","kind":"Config","current-context":"c",
		"clusters":[{"name":"c","cluster":{"server":"https://%s","certificate-authority":"apiserver.crt"}}],
		"users":[{"name":"c","user":{"token":%q}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"c","namespace":"test"}}]}`, api, token))
	kubectl := func(args ...string) string {
		return run(t, append([]string{"kubectl", config, "--cache-dir", dir, "--warnings-as-errors"}, args...)...)
	}
	retryCommand(t, "kubectl", config, "get", "--raw", "/readyz")
	kubectl("create", "namespace", "test")
	kubectl("label", "namespace", "test", "pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted")

	// The ServiceMonitor needs the Prometheus operator's CRD.
	const values = "--set=data.replicas=3,edge.replicas=1,ingress.enabled=true,tls.secretName=web"
	kubectl("apply", "-f", write(t, dir+"/all.yaml", run(t, "helm", "template", strings.Repeat("x", 53), chart, "-n", "test", values)))
	run(t, "helm", config, "install", "single", chart)
	run(t, "helm", config, "install", "a", chart, values)
	keys := func() string { return kubectl("get", "secret", "a-statuswire-keys", "-o", "jsonpath={.data}") }
	before := keys()
	run(t, "helm", config, "upgrade", "a", chart, values, "--set=config=links: keep")
	wantFailure(t, "cannot be changed", "helm", config, "upgrade", "a", chart, "--set=data.replicas=1")
	run(t, "helm", config, "uninstall", "a")
	run(t, "helm", config, "install", "a", chart, values)
	if after := keys(); after != before || !strings.Contains(after, "issuer.nk") {
		t.Error("the keys did not survive an upgrade and a reinstall")
	}
}

// TestRenderedConfigFormsCluster starts a cluster from the chart's configuration files,
// replacing only the addresses.
func TestRenderedConfigFormsCluster(t *testing.T) {
	t.Parallel()
	objects := render(t, "statuswire", append([]string{"-n", "test"}, allFeatureFlags...)...)
	files, keys := objects["ConfigMap"].Data, mountKeys(t, objects["Secret"])
	routes := []string{addresstest.Free(t), addresstest.Free(t), addresstest.Free(t), addresstest.Free(t)}
	var data []string
	for i, role := range []string{"data", "data", "data", "edge"} {
		pairs := []string{"0.0.0.0:6222", routes[i], "0.0.0.0:8080", addresstest.Free(t), "0.0.0.0:8081", addresstest.Free(t), "0.0.0.0:4222", addresstest.Free(t), "0.0.0.0:9464", addresstest.Free(t)}
		for n := range 3 {
			pairs = append(pairs, fmt.Sprintf("statuswire-%d.statuswire-headless.test.svc:6222", n), routes[n])
		}
		local, dir := strings.NewReplacer(pairs...), t.TempDir()
		data = append(data, dir+"/data")
		testkit.Must(t, os.MkdirAll(dir+"/data/lost+found", 0o770))
		start(t, "env", fmt.Sprintf("HOSTNAME=statuswire-%d", i), binary(), "serve", "--data", data[i], "--keys", keys,
			"--config", write(t, dir+"/statuswire.conf", local.Replace(files["statuswire.conf"])),
			"--nats", write(t, dir+"/nats.conf", local.Replace(files["nats-"+role+".conf"])))
	}
	for _, dir := range data {
		retryCommand(t, "test", "-e", dir+"/endpoints.json")
		retryCommand(t, binary(), "health", "--data", dir)
	}
	retryCommand(t, "sh", "-c", `test "$("$0" node list --json --data "$1" | wc -l)" = 4`, binary(), data[3])

	// As in the how-to: a token from one node works on another, here the edge node.
	var edge struct{ HTTP, Admin string }
	testkit.Must(t, json.Unmarshal([]byte(read(t, data[3]+"/endpoints.json")), &edge))
	run(t, binary(), "conversation", "create", "demo", "--owner", "alice", "--server", edge.Admin, "--token-file", data[0]+"/keys/operator.token")
	var key struct{ Token string }
	testkit.Must(t, json.Unmarshal([]byte(run(t, binary(), "key", "create", "ci", "--role", "service", "--bearer", "--json", "--data", data[0])), &key))
	run(t, "curl", "--fail-with-body", "-H", "Authorization: Bearer "+key.Token, "-d", `{"category":"engine","text":"hello"}`, edge.HTTP+"/v1/conversations/demo/statuses")
}
