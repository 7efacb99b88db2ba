package natscli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/atomicfile"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// cliContext is a nats CLI context file (github.com/nats-io/jsm.go v0.5.0, natscontext).
// Omitted fields get the CLI's defaults.
type cliContext struct {
	Description string `json:"description"`
	URL         string `json:"url"`
	NKey        string `json:"nkey"` // path of the seed
	InboxPrefix string `json:"inbox_prefix,omitempty"`
}

// WriteContexts writes the nats CLI contexts service, operator and system into the data
// directory, and selects operator. They are used like this:
//
//	XDG_CONFIG_HOME=DIR nats --context service pub -J status.demo.engine '{"text":"hi"}'
//
// url is the engine's ClientURL. The files contain key paths rather than keys, have mode 0600,
// and replace existing ones. In the contexts of other keys in DIR/keys, only the URL is
// updated.
func WriteContexts(dataDir, url string) error {
	dir, err := filepath.Abs(dataDir)
	if err != nil {
		return fmt.Errorf("cannot write the contexts of the nats CLI: %w", err)
	}
	contexts := map[string]cliContext{
		"service":  {"Statuswire: publish statuses", url, keys.ServiceFile(dir), keys.ServiceInbox},
		"operator": {"Statuswire: inspect and administer", url, keys.OperatorFile(dir), status.InboxOperator},
		"system":   {"Statuswire: NATS server reports", url, keys.SystemFile(dir), status.InboxSystem},
	}
	for name, c := range contexts {
		if err := writeContext(dir, name, c); err != nil {
			return err
		}
	}
	if err := atomicfile.Write(filepath.Join(dir, "nats", "context.txt"), []byte("operator")); err != nil {
		return fmt.Errorf("cannot select a context of the nats CLI: %w", err)
	}
	return refreshContexts(dir, url, contexts)
}

// ContextFile returns the path of a nats CLI context in the data directory.
func ContextFile(dataDir, name string) string {
	return filepath.Join(dataDir, "nats", "context", name+".json")
}

// WriteNamedContext writes the context for a named key, whose seed is at keys.NamedFile, into
// the data directory.
func WriteNamedContext(dataDir, url, name, description, inboxPrefix string) error {
	dir, err := filepath.Abs(dataDir)
	if err != nil {
		return fmt.Errorf("cannot write the context %s of the nats CLI: %w", name, err)
	}
	return writeContext(dir, name, cliContext{description, url, keys.NamedFile(dir, name), inboxPrefix})
}

func writeContext(dir, name string, c any) error {
	path := ContextFile(dir, name)
	text, err := json.MarshalIndent(c, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		err = atomicfile.Write(path, append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("cannot write the context %s of the nats CLI: %w", name, err)
	}
	return nil
}

// refreshContexts updates the URL in the other contexts whose key is in DIR/keys, because the
// server's address may have changed.
func refreshContexts(dir, url string, skip map[string]cliContext) error {
	files, err := filepath.Glob(ContextFile(dir, "*"))
	if err != nil {
		return fmt.Errorf("cannot look for contexts of the nats CLI: %w", err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		if _, skipped := skip[name]; skipped {
			continue
		}
		var c map[string]any
		text, err := os.ReadFile(file)
		if err != nil || json.Unmarshal(text, &c) != nil {
			continue // not written by Statuswire
		}
		if key, ok := c["nkey"].(string); !ok || filepath.Dir(key) != keys.Dir(dir) || c["url"] == url {
			continue
		}
		c["url"] = url
		if err := writeContext(dir, name, c); err != nil {
			return err
		}
	}
	return nil
}
