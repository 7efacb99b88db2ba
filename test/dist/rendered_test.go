//go:build e2e && linux

//test:tier release
//test:group deploy

package dist

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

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

// startRenderedSingleNode returns the address of the node's HTTP listener.
func startRenderedSingleNode(t *testing.T, objects map[string]object) string {
	t.Helper()
	address := addresstest.Free(t)
	data := startRenderedNode(t, objects["ConfigMap"].Data, mountKeys(t, objects["Secret"]), "a", "data", "0.0.0.0:8080", address)
	retryCommand(t, "test", "-e", data+"/endpoints.json")
	return address
}

func TestChartProbesPassUnderProxyProtocol(t *testing.T) {
	t.Parallel()
	for _, trusted := range []string{"127.0.0.0/8", "10.0.0.0/8"} {
		objects := render(t, "a", "--set=config=proxy_protocol: true,trustedProxies={"+trusted+"}")
		address, c := startRenderedSingleNode(t, objects), objects["StatefulSet"].Spec.Template.Spec.Containers[0]
		for p, want := range map[*probe]string{&c.Startup: "ok", &c.Liveness: "ok", &c.Readiness: "ready"} {
			command := p.Exec.Command
			i := slices.Index(command, "--http=127.0.0.1:8080")
			if i < 0 {
				t.Fatalf("a probe runs %q", command)
			}
			command[0], command[i] = binary(), "--http="+address
			if got := run(t, append(command, "--timeout=1m")...); got != want {
				t.Errorf("%q prints %q, want %q", command, got, want)
			}
		}
	}
}

func TestChartAllowsOwnOriginBehindTLSIngress(t *testing.T) {
	t.Parallel()
	address := startRenderedSingleNode(t, render(t, "a", "--set=ingress.enabled=true,ingress.tlsSecretName=web"))
	// A request without a token gets 401 once its origin is accepted.
	for origin, want := range map[string]string{"https://statuswire.example.com": "401", "https://other.example.com": "403"} {
		got := run(t, "curl", "-s", "-o", os.DevNull, "-w", "%{http_code}", "-H", "Host: statuswire.example.com", "-H", "X-Forwarded-Proto: https",
			"-H", "Origin: "+origin, "http://"+address+"/v1/conversations/c/events")
		if got != want {
			t.Errorf("%s gets %s, want %s", origin, got, want)
		}
	}
}

// The values are those of the how-to. Only the addresses and the Secret's directory are replaced.
func TestChartConnectsToExternalNATS(t *testing.T) {
	t.Parallel()
	_, values, _ := strings.Cut(read(t, "../../docs/how-to/connect-your-nats.md"), "```yaml\n")
	values, _, _ = strings.Cut(values, "```")
	dir := t.TempDir()
	flags := []string{"--values", write(t, dir+"/values.yaml", values)}
	const mount = "/etc/statuswire/secrets/nats-user"
	if pods := run(t, append([]string{"helm", "template", "a", chart}, flags...)...); !strings.Contains(pods, "mountPath: "+mount+",") {
		t.Errorf("the Secret is not mounted:\n%s", pods)
	}

	user, err := nkeys.CreateUser()
	testkit.Must(t, err)
	seed, _ := user.Seed()
	public, _ := user.PublicKey()
	testkit.Must(t, os.Chmod(write(t, dir+"/statuswire.creds", string(seed)), 0o440))
	theirs, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true, Nkeys: []*server.NkeyUser{{Nkey: public}}})
	testkit.Must(t, err)
	theirs.Start()
	t.Cleanup(theirs.Shutdown)
	testkit.Eventually(t, "their server is ready", func() bool { return theirs.ReadyForConnections(time.Second) })

	settings := render(t, "a", flags...)["ConfigMap"].Data["statuswire.conf"]
	block := strings.NewReplacer(mount, dir, "nats://nats.messaging.svc:4222", theirs.ClientURL()).Replace(settings[strings.Index(settings, "external_nats"):])
	data := startRenderedCluster(t, block)
	run(t, binary(), "conversation", "create", "c1", "--owner", "alice", "--data", data[0])
	nc, err := nats.Connect(theirs.ClientURL(), nats.Nkey(public, user.Sign))
	testkit.Must(t, err)
	defer nc.Close()
	testkit.Eventually(t, "a status is stored", func() bool {
		m, err := nc.Request("status.c1.engine", []byte(`{"text":"hello","id":"a"}`), time.Second)
		return err == nil && strings.HasPrefix(string(m.Data), `{"stream":"STATUS"`)
	})
}
