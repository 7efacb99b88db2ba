//go:build integration

package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestInstallCommandWorksInClone(t *testing.T) {
	t.Parallel()
	command := regexp.MustCompile(`(?m)^go install .*$`).FindString(manual(t)["docs/how-to/install.md"])
	if !strings.Contains(command, " -trimpath ") {
		t.Fatalf("install.md installs with %q, which does not share the build cache with make", command)
	}
	if strings.Contains(command, "@") {
		t.Fatalf("%q needs a published module", command)
	}
	bin := t.TempDir()
	install := exec.Command("go", strings.Fields(command)[1:]...)
	install.Dir = ".."
	install.Env = append(install.Environ(), "GOBIN="+bin)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}

	version, err := os.ReadFile("../internal/platform/buildinfo/VERSION")
	testkit.Must(t, err)
	out, err := exec.Command(filepath.Join(bin, "statuswire"), "--version").Output()
	testkit.Must(t, err)
	if want := "statuswire v" + strings.TrimSpace(string(version)) + " (commit "; !strings.HasPrefix(string(out), want) {
		t.Errorf("got %q, want the prefix %q", out, want)
	}
	t.Run("the npm package works in a new checkout", func(t *testing.T) { checkNPMInstall(t, bin) })
}

// The project ignores what the usual template for Node.js ignores.
const newNPMProject = `git init --quiet
printf '%s\n' node_modules dist '*.tgz' > .gitignore
echo '{"type":"module"}' > package.json
`

const useInNewCheckout = `git add --all
git -c user.name=test -c user.email=test@example.com commit --quiet --message install
checkout=$(mktemp -d -p "$CHECKOUTS")
git clone --quiet . "$checkout"
cd "$checkout"
npm ci --omit=dev --ignore-scripts
node --input-type=module -e 'console.log("import", Object.keys(await import("@statuswire/client/server")).join())'
node --input-type=commonjs -e 'console.log("require", Object.keys(require("@statuswire/client")).join())'
node node_modules/@statuswire/client/dist/element/markdown-parser.js
`

// checkNPMInstall follows the guide with the binary in the directory bin.
func checkNPMInstall(t *testing.T, bin string) {
	run := &docstest.PageRun{Dir: t.TempDir(), Addresses: strings.NewReplacer()}
	run.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "CHECKOUTS="+t.TempDir(), "npm_config_audit=false")
	var commands []string
	for _, block := range docstest.Blocks(manual(t)["docs/how-to/install.md"]) {
		for line := range strings.SplitSeq(block.Text, "\n") {
			if strings.Contains(line, "libraries") && !strings.HasPrefix(line, "pip ") {
				commands = append(commands, line)
			}
		}
	}
	writeLibraries := commands[0] + "\n"
	install := strings.Join(commands[1:], " && ") // as init prints it
	testkit.Must(t, run.Run(t, docstest.Snippet{
		Text: newNPMProject + writeLibraries + install + "\n" + useInNewCheckout,
		Want: []string{install, "import …createPublisher", "require …createClient"},
	}))

	// A newer binary may have the same version number.
	const change = "echo 'export const isUpdated = true;' >> libraries/client/src/server.ts\n"
	testkit.Must(t, run.Run(t, docstest.Snippet{
		Text: writeLibraries + change + install + "\n" + useInNewCheckout,
		Want: []string{"import …isUpdated"},
	}))
}

// A release that these pages name goes stale with the next one. Only the upgrade guides name any.
func TestInstallGuidesNameNoRelease(t *testing.T) {
	t.Parallel()
	// Matches 0.4, v0.5.0 and a link to the changelog's releases, but not 0.0.0.0.
	release := regexp.MustCompile(`(?m)(?:^|[^\d.])0\.[1-9]\d*|CHANGELOG\.md#\S*`)
	texts := manual(t)
	for _, name := range []string{"install", "deploy", "docker", "kubernetes", "systemd"} {
		text, ok := texts["docs/how-to/"+name+".md"]
		if !ok {
			t.Errorf("%s.md was not found", name)
		}
		for _, found := range release.FindAllString(text, -1) {
			t.Errorf("%s.md refers to a release with %q: write VERSION, or move the remark to upgrade.md", name, found)
		}
	}
}
