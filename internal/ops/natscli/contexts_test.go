package natscli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/ops/natscli"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// This test reads the files as the CLI would. test/e2e/cli_test.go runs the CLI itself.
func TestWrittenContextsCanConnect(t *testing.T) {
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	for range 2 { // the second pass simulates a restart
		if err := natscli.WriteContexts(opts.StoreDir, natscli.Access{URL: e.ClientURL()}, nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"service", "operator", "system"} {
		path := filepath.Join(opts.StoreDir, "nats", "context", name+".json")
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode().Perm() != 0o600 {
			t.Errorf("%s: mode %v, want 0600", path, info.Mode())
		}
		var c struct{ URL, NKey string }
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(text, &c); err != nil {
			t.Fatal(err)
		}
		if !filepath.IsAbs(c.NKey) {
			t.Errorf("%s: the path of the key %q is not absolute", name, c.NKey)
		}
		option, err := nats.NkeyOptionFromSeed(c.NKey)
		if err != nil {
			t.Fatal(err)
		}
		nc, err := nats.Connect(c.URL, option, nats.Timeout(testkit.WaitLimit))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		nc.Close()
	}
	selected, err := os.ReadFile(filepath.Join(opts.StoreDir, "nats", "context.txt"))
	if err != nil {
		t.Fatal(err)
	}
	if string(selected) != "operator" {
		t.Errorf("selected context %q, want operator", selected)
	}
}

// A key's context is written only once, but the server's address may change between starts.
func TestNamedKeyContextsGetNewServerURL(t *testing.T) {
	dir := t.TempDir()
	if err := natscli.WriteNamedContext(dir, natscli.Access{URL: "nats://127.0.0.1:1"}, "ci", "a service", "_INBOX_key.ci"); err != nil {
		t.Fatal(err)
	}
	ownFile, foreignFile := natscli.ContextFile(dir, "ci"), natscli.ContextFile(dir, "theirs")
	edited, err := os.ReadFile(ownFile)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(ownFile, []byte(strings.Replace(string(edited), "{", `{"color_scheme": "yellow",`, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	foreign := []byte(`{"url": "nats://elsewhere:4222", "nkey": "/etc/their.nk"}`)
	if err := os.WriteFile(foreignFile, foreign, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(natscli.ContextFile(dir, "broken"), []byte(`{`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := natscli.WriteContexts(dir, natscli.Access{URL: "nats://127.0.0.1:2"}, nil); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(ownFile)
	if err != nil {
		t.Fatal(err)
	}
	var c map[string]string
	if err := json.Unmarshal(text, &c); err != nil {
		t.Fatal(err)
	}
	if c["url"] != "nats://127.0.0.1:2" || c["inbox_prefix"] != "_INBOX_key.ci" || c["color_scheme"] != "yellow" || filepath.Base(c["nkey"]) != "ci.nk" {
		t.Errorf("got context %v", c)
	}
	if after, err := os.ReadFile(foreignFile); err != nil || string(after) != string(foreign) {
		t.Errorf("the foreign context changed to %s, %v", after, err)
	}
}
