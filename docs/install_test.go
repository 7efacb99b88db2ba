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
	command := regexp.MustCompile(`(?m)^go install .*$`).FindString(installGuide(t))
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
	for _, block := range docstest.Blocks(installGuide(t)) {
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

func installGuide(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("how-to/install.md")
	testkit.Must(t, err)
	return string(text)
}
