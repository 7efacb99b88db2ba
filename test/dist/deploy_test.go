//go:build deploy

package dist

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nkeys"
	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestChartRendersValidConfigurationAndKeys(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, allFeatureFlags} {
		run(t, append([]string{"helm", "lint", "--strict", chart}, flags...)...)
		objects := render(t, "a", flags...)
		files := objects["ConfigMap"].Data
		checkConfig(t, files["statuswire.conf"], files["nats-data.conf"])
		if flags != nil {
			checkConfig(t, files["statuswire.conf"], files["nats-edge.conf"])
		}
		keys := mountKeys(t, objects["Secret"])
		for name, want := range map[string]nkeys.PrefixByte{"service": nkeys.PrefixByteUser, "operator": nkeys.PrefixByteUser,
			"system": nkeys.PrefixByteUser, "issuer": nkeys.PrefixByteAccount, "xkey": nkeys.PrefixByteCurve} {
			if got, raw, err := nkeys.DecodeSeed([]byte(read(t, keys+"/"+name+".nk"))); err != nil || got != want || len(raw) != 32 {
				t.Errorf("%s.nk is a %v key of %d bytes: %v", name, got, len(raw), err)
			}
		}
	}
}

func TestChartRejectsInvalidValues(t *testing.T) {
	t.Parallel()
	for value, reason := range map[string]string{
		"data.replicas=2": "replicas", "data.replica=3": "replica", "ingres.enabled=true": "ingres",
		"edge.replicas=1": "need a cluster", "config=http: x": "must not set http", "config=admin_http: x": "must not set admin_http",
		`podLabels.app\.kubernetes\.io/name=x`: "podLabels must not set",
		"tls=null":                             "missing property 'tls'", "shutdown.drainSeconds=null": "missing property 'drainSeconds'",
	} {
		wantFailure(t, reason, "helm", "template", "a", chart, "--set", value)
	}
}

func TestChartAppliesValues(t *testing.T) {
	t.Parallel()
	before := render(t, "a")["StatefulSet"].Spec.Template
	objects := render(t, "a", "--set", "shutdown.drainSeconds=30,keys.existingSecret=mine")
	after := objects["StatefulSet"].Spec.Template
	if before.Spec.Grace != 30 || after.Spec.Grace != 70 {
		t.Errorf("grace periods are %d and %d, want 30 and 70", before.Spec.Grace, after.Spec.Grace)
	}
	if before.Metadata.Annotations["checksum/config"] == after.Metadata.Annotations["checksum/config"] {
		t.Error("a configuration change does not restart the pods")
	}
	if _, ok := objects["Secret"]; ok {
		t.Error("keys are generated despite existingSecret")
	}
}

func TestChartRequestsMemoryWithinItsLimit(t *testing.T) {
	t.Parallel()
	for resources, want := range map[string]string{
		`{}`:                                "1Gi",
		`{ limits: { memory: 4Gi } }`:       "1Gi",
		`{ limits: { memory: 1100M } }`:     "1Gi",
		`{ limits: null }`:                  "1Gi",
		`{ limits: { memory: 768Mi } }`:     "768Mi",
		`{ limits: { memory: 1G } }`:        "1G",
		`{ limits: { memory: 0.5Gi } }`:     "0.5Gi",
		`{ limits: { memory: "8e8" } }`:     "8e8",
		`{ limits: { memory: 800000000 } }`: "800000000",
		`{ requests: { memory: 256Mi } }`:   "256Mi",
		`{ requests: null }`:                "",
		`null`:                              "",
	} {
		values := write(t, t.TempDir()+"/values.yaml", "data: { resources: "+resources+" }")
		pod := render(t, "a", "--values", values)["StatefulSet"].Spec.Template.Spec
		if got := pod.Containers[0].Resources.Requests.Memory; got != want {
			t.Errorf("with %s, the request is %q, want %q", resources, got, want)
		}
	}
}

func TestChartAppliesPodValues(t *testing.T) {
	t.Parallel()
	objects := render(t, "a", append([]string{"--values=testdata/pod-values.yaml"}, allFeatureFlags...)...)
	account := objects["ServiceAccount"].Metadata
	if account.Name != "a-statuswire" || account.Annotations["role"] != "reader" {
		t.Errorf("the ServiceAccount is %+v", account)
	}
	for kind, role := range map[string]string{"StatefulSet": "data", "Deployment": "edge"} {
		pod := objects[kind].Spec.Template
		if pod.Metadata.Labels["team"] != "ops" || pod.Spec.Priority != "high" || pod.Spec.Account != account.Name {
			t.Errorf("%s: %+v", kind, pod)
		}
		if s := pod.Spec.Spread; len(s) != 2 || !strings.Contains(fmt.Sprint(s[0]), "component:"+role) || strings.Contains(fmt.Sprint(s[1]), "component") {
			t.Errorf("%s is spread by %v", kind, s)
		}
	}
	objects = render(t, "a", "--set=serviceAccount.name=mine")
	if _, created := objects["ServiceAccount"]; created || objects["StatefulSet"].Spec.Template.Spec.Account != "mine" {
		t.Error("an existing ServiceAccount is not used")
	}
}

func TestChartIngressSuitsStreams(t *testing.T) {
	t.Parallel()
	const nginx = "nginx.ingress.kubernetes.io/"
	got := render(t, "a", "--set=ingress.enabled=true,tls.secretName=web")["Ingress"].Metadata.Annotations
	for key, want := range map[string]string{
		nginx + "proxy-buffering": "off", nginx + "proxy-request-buffering": "off", nginx + "proxy-http-version": "1.1",
		nginx + "proxy-read-timeout": "3600", nginx + "backend-protocol": "HTTPS",
		"haproxy.org/timeout-server": "3600s", "haproxy.org/server-ssl": "true",
	} {
		if got[key] != want {
			t.Errorf("%s is %q, want %q", key, got[key], want)
		}
	}
}

func TestChartNotesExplainOriginThatItCannotAllow(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"config=allowed_origins: []", "ingress.host=*.example.com"} {
		out := run(t, "helm", "install", "a", chart, "--dry-run=client", "--set=ingress.enabled=true", "--set", value)
		if !strings.Contains(out, "403 for its own origin") || strings.Contains(out, `allowed_origins: ["https`) {
			t.Errorf("with %s:\n%s", value, out)
		}
	}
}

func TestChartAcceptsEmptyValuesAndBOM(t *testing.T) {
	t.Parallel()
	values := write(t, t.TempDir()+"/values.yaml", `
image: { tag: "sha256:0123" }
config: "\uFEFFallowed_origins: []\r\n"
natsConfig:
clusterConfig:
trustedProxies:
secretMounts:
serviceAccount:
podLabels:
data: { replicas: 3 }
ingress: { enabled: true, annotations: null }
`)
	files := render(t, "a", "--values", values)["ConfigMap"].Data
	checkConfig(t, files["statuswire.conf"], files["nats-data.conf"])
	text := run(t, "helm", "template", "a", chart, "--values", values)
	for _, want := range []string{`"statuswire@sha256:0123"`, `proxy-request-buffering: "off"`, `proxy-body-size: "0"`} {
		if !strings.Contains(text, want) {
			t.Errorf("the manifests lack %s", want)
		}
	}
}

func TestChartNamesAreValidAndUnique(t *testing.T) {
	t.Parallel()
	valid := regexp.MustCompile(`^[a-z][a-z0-9-]{0,41}[a-z0-9]$`)
	seen := map[string]bool{}
	for _, release := range []string{"a-b", "a.b", "1a", strings.Repeat("x", 52) + "a", strings.Repeat("x", 52) + "b"} {
		name := render(t, release)["StatefulSet"].Metadata.Name
		if !valid.MatchString(name) || seen[name] {
			t.Errorf("release %s gets the name %s", release, name)
		}
		seen[name] = true
	}
}

func TestCompose(t *testing.T) {
	t.Parallel()
	for profile, want := range map[string][]string{"": {"init", "statuswire"}, "cluster": {"init", "node1", "node2", "node3"}} {
		args := []string{"docker-compose", "--file", "../../deploy/compose.yaml"}
		if profile != "" {
			args = append(args, "--profile", profile)
		}
		var project struct {
			Services map[string]struct {
				Ports   []struct{ Target int }
				Configs []struct{ Mode string }
				Groups  []string `yaml:"group_add"`
			}
			Configs map[string]struct{ Content string }
		}
		testkit.Must(t, yaml.Unmarshal([]byte(run(t, append(args, "config")...)), &project))
		var names []string
		for name, service := range project.Services {
			names = append(names, name)
			for _, config := range service.Configs {
				checkSecretIsAccepted(t, config.Mode)
				if !slices.Contains(service.Groups, "0") {
					t.Errorf("%s cannot read its configs", name)
				}
			}
			for _, port := range service.Ports {
				if port.Target != 8080 {
					t.Errorf("%s publishes port %d", name, port.Target)
				}
			}
		}
		slices.Sort(names)
		if !slices.Equal(names, want) {
			t.Errorf("profile %q has the services %v, want %v", profile, names, want)
		}
		checkConfig(t, project.Configs["settings"].Content, strings.ReplaceAll(project.Configs["cluster"].Content, "$$", "$"))
	}
}

func checkSecretIsAccepted(t *testing.T, octalMode string) {
	t.Helper()
	mode, err := strconv.ParseUint(octalMode, 8, 32)
	testkit.Must(t, err)
	file := write(t, t.TempDir()+"/statuswire.conf", `token { secret: "a-literal-secret-of-more-than-32-bytes" }`)
	testkit.Must(t, os.Chmod(file, fs.FileMode(mode)))
	run(t, binary(), "check", "--config", file)
}

func TestSystemdGuideRunsCommandsLikeTheUnit(t *testing.T) {
	t.Parallel()
	unit, guide := read(t, "../../deploy/systemd/statuswire.service"), read(t, "../../docs/how-to/systemd.md")
	want := regexp.MustCompile(`(?m)^(User|WorkingDirectory|Environment\w*|ProtectHome)=.*`).FindAllString(unit, -1)
	for _, flag := range regexp.MustCompile(` --(\w+) (\S+)`).FindAllStringSubmatch(unit, -1) {
		want = append(want, "STATUSWIRE_"+strings.ToUpper(flag[1])+"="+flag[2])
	}
	for _, setting := range want {
		if !slices.Contains(strings.Fields(guide), setting) {
			t.Errorf("the guide's command lacks %s", setting)
		}
	}
}

func TestSystemdUnit(t *testing.T) {
	t.Parallel()
	// verify requires the program to exist.
	unit := write(t, t.TempDir()+"/statuswire.service", strings.ReplaceAll(read(t, "../../deploy/systemd/statuswire.service"), "/usr/bin/statuswire", binary()))
	if out := run(t, "sh", "-c", `systemd-analyze verify --man=no "$0" 2>&1`, unit); strings.Contains(out, "statuswire.service") {
		t.Error(out)
	}
	run(t, "systemd-analyze", "security", "--offline=true", "--threshold=20", unit)
	checkConfig(t, read(t, "../../deploy/package/statuswire.conf"), read(t, "../../deploy/package/nats.conf"))
}
