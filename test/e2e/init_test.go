//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestInitPrintsCommandsThatWorkAsPasted(t *testing.T) {
	t.Parallel()
	run := &docstest.PageRun{Dir: t.TempDir(), Addresses: strings.NewReplacer(), Env: append(os.Environ(), "STATUSWIRE_HTTP=127.0.0.1:0", "STATUSWIRE_NATS_LISTEN=127.0.0.1:0")}
	testkit.Must(t, os.Symlink(binary(t), filepath.Join(run.Dir, "my statuswire")))
	const script = `'./my statuswire' init --data="-Ann's data" --keys 'the $keys'`
	commands := printedCommands(t, run, script)
	testkit.Must(t, run.Start(t, docstest.Snippet{Text: commands[0], Want: []string{"WebSocket  ws://"}}))
	testkit.Must(t, run.Run(t, docstest.Snippet{Text: strings.Join(commands[1:], "\n"), Want: []string{"created hello", "eyJ", "npm start"}}))
	if again := printedCommands(t, run, script); again[0] != commands[1] {
		t.Errorf("with a running server, the first command is %s", again[0])
	}
	info, err := os.Stat(filepath.Join(run.Dir, "assistant", ".env"))
	testkit.Must(t, err)
	if info.Mode().Perm() != 0o600 {
		t.Errorf(".env has the mode %v", info.Mode())
	}
}
