//go:build deploy && linux

package dist

import (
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
