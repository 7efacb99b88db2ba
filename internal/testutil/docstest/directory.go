package docstest

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Server is a running server that a page's snippets use.
type Server struct {
	Bin, DataDir               string
	HTTP, Admin, NATS, Metrics string // URLs, as in endpoints.json
}

// Python returns the interpreter that has the Python package's dependencies.
func Python() string { return cmp.Or(os.Getenv("STATUSWIRE_PYTHON"), "/usr/bin/python3") }

// NewPageRun prepares a directory with bin/statuswire, data/ and the libraries of the source tree
// at root. nats is the nats CLI. Both paths must be absolute.
func NewPageRun(t *testing.T, root, nats string, s Server) *PageRun {
	t.Helper()
	dir := t.TempDir()
	python, err := exec.LookPath(Python())
	if err != nil {
		t.Fatal(err)
	}
	links := npmPackages(t, root)
	maps.Copy(links, map[string]string{"bin/statuswire": s.Bin, "bin/nats": nats, "bin/python3": python, "data": s.DataDir})
	for link, target := range links {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, link)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	return &PageRun{
		Dir: dir,
		Env: append(os.Environ(), "PATH="+filepath.Join(dir, "bin")+":"+os.Getenv("PATH"),
			"XDG_CONFIG_HOME="+filepath.Join(dir, "data"), "NO_COLOR=1", "PYTHONPATH="+filepath.Join(root, "python", "src"), "GOWORK="+goWork(t, root, dir)),
		Addresses: strings.NewReplacer(
			"127.0.0.1:8080", strings.TrimPrefix(s.HTTP, "http://"),
			"127.0.0.1:8081", strings.TrimPrefix(s.Admin, "http://"),
			"127.0.0.1:4222", strings.TrimPrefix(s.NATS, "nats://"),
			"http://127.0.0.1:9464/metrics", s.Metrics),
	}
}

// npmPackages returns symlinks for the packages that a page may import: those of test/node, and
// the built client.
func npmPackages(t *testing.T, root string) map[string]string {
	t.Helper()
	client := filepath.Join(root, "client")
	links := map[string]string{"node_modules/@statuswire/client": client}
	modules := filepath.Join(root, "test", "node", "node_modules")
	for _, pattern := range []string{"[a-z]*", "@*/*"} {
		packages, err := filepath.Glob(filepath.Join(modules, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range packages {
			links[filepath.Join("node_modules", strings.TrimPrefix(p, modules))] = p
		}
	}
	if _, err := os.Stat(filepath.Join(client, "dist")); err != nil || len(links) == 1 {
		t.Fatal("the client is not built, or the dependencies of test/node are not installed: run `make node-deps`")
	}
	return links
}

var goVersion = regexp.MustCompile(`(?m)^go (\S+)$`)

// goWork lets `go run` in dir find this module, as it does in the repository.
func goWork(t *testing.T, root, dir string) string {
	t.Helper()
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "go.work")
	text := fmt.Sprintf("go %s\nuse %s\n", goVersion.FindSubmatch(mod)[1], root)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
