//go:build dist && linux

package dist

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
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

	run(t, "git", "-C", "../..", "archive", "--output", dir+"/released.tgz", "--prefix=statuswire/", "34e073e1:deploy/helm")
	run(t, "helm", config, "install", "old", dir+"/released.tgz", values)
	run(t, "helm", config, "upgrade", "old", chart, "--reuse-values")
	// This also replaces the probes' handlers, of which a probe may have only one.
	run(t, "helm", config, "upgrade", "old", chart, values, "--values=testdata/pod-values.yaml", "--set=trustedProxies={10.0.0.0/8},config=proxy_protocol: true")
	pod := kubectl("get", "statefulset", "old-statuswire", "-o", "jsonpath={.spec.template}")
	for _, want := range []string{"--live", "envFrom", "company-ca", "/etc/company", "topologySpreadConstraints"} {
		if !strings.Contains(pod, want) {
			t.Errorf("the upgraded pod lacks %s: %s", want, pod)
		}
	}
	run(t, "helm", config, "rollback", "old", "1")
}

// TestRenderedConfigFormsCluster starts a cluster from the chart's configuration files,
// replacing only the addresses.
func TestRenderedConfigFormsCluster(t *testing.T) {
	t.Parallel()
	data := startRenderedCluster(t)
	retryCommand(t, "sh", "-c", `test "$("$0" node list --json --data "$1" | wc -l)" = 4`, binary(), data[3])

	// As in the how-to: a token from one node works on another, here the edge node.
	var edge struct{ HTTP, Admin string }
	testkit.Must(t, json.Unmarshal([]byte(read(t, data[3]+"/endpoints.json")), &edge))
	run(t, binary(), "conversation", "create", "demo", "--owner", "alice", "--server", edge.Admin, "--token-file", data[0]+"/keys/operator.token")
	var key struct{ Token string }
	testkit.Must(t, json.Unmarshal([]byte(run(t, binary(), "key", "create", "ci", "--role", "service", "--bearer", "--json", "--data", data[0])), &key))
	run(t, "curl", "--fail-with-body", "-H", "Authorization: Bearer "+key.Token, "-d", `{"category":"engine","text":"hello"}`, edge.HTTP+"/v1/conversations/demo/statuses")
}
