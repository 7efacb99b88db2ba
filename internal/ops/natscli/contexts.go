package natscli

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/status"
)

// cliContext is a nats CLI context file (github.com/nats-io/jsm.go v0.5.0, natscontext).
// Omitted fields get the CLI's defaults.
type cliContext struct {
	Description string `json:"description"`
	Access
	NKey        string `json:"nkey"` // path of the seed
	InboxPrefix string `json:"inbox_prefix,omitempty"`
	APIPrefix   string `json:"jetstream_api_prefix,omitempty"`
}

// WriteContexts writes the nats CLI contexts service, operator and system into the data
// directory, and selects operator. They are used like this:
//
//	XDG_CONFIG_HOME=DIR nats --context service pub -J status.demo.engine '{"text":"hi"}'
//
// apiPrefixes has the JetStream API prefix of the contexts that need one. The files contain key
// paths rather than keys, have mode 0600, and replace existing ones. In the contexts of other keys
// in DIR/keys, only the access is updated.
func WriteContexts(dataDir string, access Access, apiPrefixes map[string]string) error {
	dir, err := filepath.Abs(dataDir)
	if err != nil {
		return fmt.Errorf("cannot write the contexts of the nats CLI: %w", err)
	}
	contexts := map[string]cliContext{
		"service":  {Description: "Statuswire: publish statuses", NKey: keys.ServiceFile(dir), InboxPrefix: keys.ServiceInbox},
		"operator": {Description: "Statuswire: inspect and administer", NKey: keys.OperatorFile(dir), InboxPrefix: status.InboxOperator},
		"system":   {Description: "Statuswire: NATS server reports", NKey: keys.SystemFile(dir), InboxPrefix: status.InboxSystem},
	}
	for name, c := range contexts {
		c.Access = access
		c.APIPrefix = apiPrefixes[name]
		if err := writeContext(dir, name, c); err != nil {
			return err
		}
	}
	if err := safefile.Write(filepath.Join(dir, "nats", "context.txt"), []byte("operator")); err != nil {
		return fmt.Errorf("cannot select a context of the nats CLI: %w", err)
	}
	return refreshContexts(dir, access, contexts)
}

// ContextFile returns the path of a nats CLI context in the data directory.
func ContextFile(dataDir, name string) string {
	return filepath.Join(dataDir, "nats", "context", name+".json")
}

// WriteNamedContext writes the context for a named key, whose seed is at keys.NamedFile, into
// the data directory.
func WriteNamedContext(dataDir string, access Access, name, description, inboxPrefix string) error {
	dir, err := filepath.Abs(dataDir)
	if err != nil {
		return fmt.Errorf("cannot write the context %s of the nats CLI: %w", name, err)
	}
	return writeContext(dir, name, cliContext{Description: description, Access: access, NKey: keys.NamedFile(dir, name), InboxPrefix: inboxPrefix})
}

func writeContext(dir, name string, c any) error {
	path := ContextFile(dir, name)
	text, err := json.MarshalIndent(c, "", "  ")
	if err == nil {
		err = safefile.MkdirAll(dir, filepath.Dir(path))
	}
	if err == nil {
		err = safefile.Write(path, append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("cannot write the context %s of the nats CLI: %w", name, err)
	}
	return nil
}

// refreshContexts updates the access in the other contexts whose key is in DIR/keys, because the
// server's address may have changed.
func refreshContexts(dir string, access Access, skip map[string]cliContext) error {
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
		if key, ok := c["nkey"].(string); !ok || filepath.Dir(key) != keys.Dir(dir) {
			continue
		}
		before := maps.Clone(c)
		access.applyTo(c, dir)
		if reflect.DeepEqual(c, before) {
			continue
		}
		if err := writeContext(dir, name, c); err != nil {
			return err
		}
	}
	return nil
}
