package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// readme has the README's code blocks that a test has not taken yet.
type readme struct{ blocks []docstest.Block }

func readREADME(t *testing.T) *readme {
	text, err := os.ReadFile("../../README.md")
	testkit.Must(t, err)
	isDiagram := func(b docstest.Block) bool { return b.Language == "" }
	return &readme{slices.DeleteFunc(docstest.Blocks(string(text)), isDiagram)}
}

// take returns the first remaining block in a language.
func (r *readme) take(t *testing.T, language string) string {
	t.Helper()
	i := slices.IndexFunc(r.blocks, func(b docstest.Block) bool { return b.Language == language })
	if i < 0 {
		t.Fatalf("the README has no further %s block", language)
	}
	text := r.blocks[i].Text
	r.blocks = slices.Delete(r.blocks, i, i+1)
	return text
}

// likeBrowser makes the WebSocket print each attempt to connect. It removes what a page
// without TLS lacks.
const likeBrowser = `delete Crypto.prototype.randomUUID;
delete Crypto.prototype.subtle;
globalThis.WebSocket = class extends WebSocket {
  constructor(url) {
    super(url);
    console.log("connecting");
  }
};`

// startREADMESubscriber runs the nats.ws example in a directory of its own, and returns its output.
func startREADMESubscriber(t *testing.T, page *readme, address, token string) *logtest.Log {
	t.Helper()
	needNodeModules(t, "readme")
	modules, err := filepath.Abs("../readme/node_modules")
	testkit.Must(t, err)
	run := &docstest.PageRun{Dir: t.TempDir(), Addresses: strings.NewReplacer("127.0.0.1:8080", address, "ALICE_TOKEN", token)}
	testkit.Must(t, os.Symlink(modules, filepath.Join(run.Dir, "node_modules")))
	run.Execute(t, "README.md", docstest.Snippet{Directive: "file: browser.mjs", Text: likeBrowser})
	run.Execute(t, "README.md", docstest.Snippet{Directive: "file: subscribe.mjs", Text: page.take(t, "js")})
	testkit.Must(t, run.Start(t, docstest.Snippet{Text: "node --import ./browser.mjs subscribe.mjs", Want: []string{"connecting"}}))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the example printed:\n%s", run.Background)
		}
	})
	return run.Background
}
