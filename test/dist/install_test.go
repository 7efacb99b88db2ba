//go:build dist && linux

package dist

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func artifact(t *testing.T, pattern string) string {
	t.Helper()
	dir, err := filepath.Abs("../../dist")
	testkit.Must(t, err)
	found, _ := filepath.Glob(filepath.Join(dir, pattern))
	if len(found) != 1 {
		t.Fatalf("dist/%s matches %v", pattern, found)
	}
	return found[0]
}

// checkServes starts the program, loads the page, and receives a status with the packed npm
// client. data is the program's data directory as this process sees it.
func checkServes(t *testing.T, data string, program ...string) {
	t.Helper()
	with := func(args ...string) []string { return slices.Concat(program, args) }
	start(t, with("serve", "--http", "127.0.0.1:0", "--nats-listen", addresstest.Free(t))...)
	retryCommand(t, "test", "-e", data+"/endpoints.json")
	retryCommand(t, with("health")...)
	var at struct{ HTTP, WS, NATS string }
	testkit.Must(t, json.Unmarshal([]byte(read(t, data+"/endpoints.json")), &at))
	res, err := http.Get(at.HTTP)
	testkit.Must(t, err)
	defer res.Body.Close()
	if page, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusOK || !strings.Contains(string(page), "assets/") {
		t.Errorf("the page is %s: %s", res.Status, page)
	}
	run(t, with("conversation", "create", "c", "--owner", "alice")...)
	project := t.TempDir()
	write(t, project+"/package.json", "{}")
	run(t, "npm", "install", "--prefix", project, "--prefer-offline", "--no-audit", artifact(t, "statuswire-client-*.tgz"))
	publish := fmt.Sprintf(`"$NATS_CLI" --no-context -s %s --nkey %s/keys/service.nk pub -J status.c.engine '{"text":"hello"}'`, at.NATS, data)
	script := write(t, project+"/receive.mjs", read(t, "testdata/receive.mjs"))
	if got := run(t, "timeout", "60", "node", script, at.WS, run(t, with("token", "--user", "alice")...), publish); got != "hello" {
		t.Errorf("received %q", got)
	}
}

func TestReleaseFiles(t *testing.T) {
	for _, pattern := range []string{"*linux_arm64.tar.gz", "*darwin_amd64.tar.gz", "*darwin_arm64.tar.gz", "*windows_amd64.zip",
		"*freebsd_amd64.tar.gz", "*arm64.deb", "*aarch64.rpm", "*arm64.oci.tar", "helm/*.tgz", "*.whl"} {
		if !strings.Contains(read(t, artifact(t, "checksums.txt")), filepath.Base(artifact(t, pattern))) {
			t.Errorf("%s has no checksum", pattern)
		}
	}
	run(t, "env", "-C", "../../dist", "sha256sum", "--check", "checksums.txt")
	if !strings.Contains(read(t, artifact(t, "*linux_amd64.spdx.json")), "nats-io/nats-server") {
		t.Error("the SBOM does not list nats-server")
	}
}

func TestArchive(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	run(t, "tar", "-xf", artifact(t, "*linux_amd64.tar.gz"), "-C", dir)
	checkServes(t, dir+"/data", "env", "-C", dir, "./statuswire")
}

func TestUnpackedDeb(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	run(t, "dpkg-deb", "-x", artifact(t, "*amd64.deb"), dir)
	checkServes(t, dir+"/data", "env", "-C", dir, "usr/bin/statuswire")
}

func TestImage(t *testing.T) {
	t.Parallel()
	root, layout, image := t.TempDir(), t.TempDir(), artifact(t, "*amd64.oci.tar")
	run(t, "crane", "validate", "--tarball", image)
	run(t, "bash", "-o", "pipefail", "-c", `crane export - - <"$0" | tar -xp --numeric-owner -C "$1" && chmod 755 "$1"`, image, root)
	run(t, "tar", "-xf", image, "-C", layout)
	var manifest []struct{ Config string }
	testkit.Must(t, json.Unmarshal([]byte(read(t, layout+"/manifest.json")), &manifest))
	var c struct {
		Config struct {
			User            string
			Env, Entrypoint []string
		}
	}
	testkit.Must(t, json.Unmarshal([]byte(read(t, filepath.Join(layout, manifest[0].Config))), &c))
	if c.Config.User != "65532:65532" || !strings.Contains(read(t, root+"/etc/ssl/certs/ca-certificates.crt"), "BEGIN CERTIFICATE") {
		t.Fatalf("the image runs as %q, or lacks CA certificates", c.Config.User)
	}
	chroot, err := exec.LookPath("chroot")
	testkit.Must(t, err)
	checkServes(t, root+"/var/lib/statuswire", slices.Concat([]string{"env", "-i"}, c.Config.Env, []string{chroot, "--userspec", c.Config.User, root}, c.Config.Entrypoint)...)
}

// TestGoInstall installs the last commit, with git redirected to this repository.
func TestGoInstall(t *testing.T) {
	t.Parallel()
	const module = "github.com/statuswire/statuswire"
	dir := t.TempDir()
	run(t, "git", "clone", "--quiet", "--bare", "../..", dir+"/repository")
	run(t, "env", "-C", dir, "GOBIN="+dir, "GOPRIVATE="+module, "CGO_ENABLED=0", "GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://"+dir+"/repository.insteadOf", "GIT_CONFIG_VALUE_0=https://"+module,
		"go", "install", "-trimpath", module+"/cmd/statuswire@"+run(t, "git", "rev-parse", "HEAD"))
	checkServes(t, dir+"/data", "env", "-C", dir, "./statuswire")
}

// TestPackagesKeepDataAndConfiguration installs into a scratch root that has only the
// programs that the package scripts call.
func TestPackagesKeepDataAndConfiguration(t *testing.T) {
	t.Parallel()
	deb, rpm := artifact(t, "*amd64.deb"), artifact(t, "*x86_64.rpm")
	for manager, steps := range map[string][][]string{
		"dpkg": {{"--log=/dev/null", "--force-depends", "-i", deb}, {"--log=/dev/null", "--force-depends", "-i", deb}, {"--log=/dev/null", "-r", "statuswire"}},
		"rpm":  {{"--nodeps", "-i", rpm}, {"--nodeps", "-U", "--replacepkgs", rpm}, {"--nodeps", "-e", "statuswire"}},
	} {
		t.Run(manager, func(t *testing.T) {
			root := t.TempDir()
			run(t, "sh", "-ec", `cd "$0"; chmod 755 .; mkdir -p bin etc tmp dev var/tmp var/lib/dpkg/updates var/lib/dpkg/info; touch dev/null var/lib/dpkg/status
				echo root:x:0:0::/:/bin/sh >etc/passwd; echo root:x:0: >etc/group
				for p in sh getent groupadd useradd install mv; do
					p=$(command -v $p); cp -L $p bin/; cp -L --parents $(ldd $p | grep -o '/[^ ]*') .
				done`, root)
			// dpkg looks up the owners of files outside the scratch root, so it gets that root's group file.
			step := func(i int) {
				run(t, slices.Concat([]string{"unshare", "--mount", "sh", "-ec", `mount --bind "$0/etc/group" /etc/group; exec "$@"`, root, manager, "--root=" + root}, steps[i])...)
			}
			write(t, root+"/etc/group", "root:x:0:\nstatuswire:x:990:\n")
			step(0)
			for _, file := range []string{"lib/systemd/system/statuswire.service", "share/man/man1/statuswire.1.gz", "share/bash-completion/completions/statuswire"} {
				read(t, root+"/usr/"+file)
			}
			conf := root + "/etc/statuswire/statuswire.conf"
			write(t, conf, "links: keep\n")
			asUser := []string{"chroot", "--userspec", "statuswire:statuswire", root, "/usr/bin/statuswire"}
			run(t, append(asUser, "check", "--config", "/etc/statuswire/statuswire.conf")...)
			run(t, append(asUser, "init", "--data", "/var/lib/statuswire")...)
			key := read(t, root+"/var/lib/statuswire/keys/issuer.nk")
			for i := 1; i < len(steps); i++ {
				step(i)
				if read(t, conf) != "links: keep\n" || read(t, root+"/var/lib/statuswire/keys/issuer.nk") != key {
					t.Errorf("%v changed data or configuration", steps[i])
				}
			}
			if _, err := os.Stat(root + "/usr/bin/statuswire"); err == nil {
				t.Error("the program was not removed")
			}
		})
	}
}
