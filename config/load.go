package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/platform/conffile"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// Names of the configuration files that are read from the working directory
// when no others are given.
const (
	DefaultFile     = "statuswire.conf"
	DefaultNATSFile = "nats.conf"
)

// Files names the configuration files. An empty name selects the default file in the working
// directory if it exists, and otherwise the built-in one.
type Files struct {
	Statuswire string
	NATS       string
}

// Load reads and validates both files. The returned error joins an *Error for every problem in
// either file. Load needs no data directory and writes nothing. Valid but suspicious settings
// are logged to warnings, which may be nil.
func Load(f Files, warnings *slog.Logger) (app.Options, error) {
	o, err := loadStatuswire(f.Statuswire, warnings)
	nats := o.Engine
	nats.NativeWebSocket = o.Engine.NativeWebSocket || err != nil // the setting is unknown after an error
	nats.ExternalCallout = o.ExternalCallout
	nats.ExternalNATS = o.ExternalNATS.Enabled()
	var natsErr error
	nats.ConfigName, nats.Config, natsErr = read(f.NATS, DefaultNATSFile, statuswire.DefaultNATSConfig)
	if natsErr == nil {
		natsErr = checkNATS(nats, warnings)
	}
	if err := errors.Join(err, natsErr); err != nil {
		return app.Options{}, err
	}
	o.Engine.ConfigName = nats.ConfigName
	o.Engine.Config = nats.Config
	return o, nil
}

// LoadStatuswire reads and validates only statuswire.conf. An empty name selects the file in
// the working directory if it exists, and otherwise the built-in one.
func LoadStatuswire(name string) (app.Options, error) { return loadStatuswire(name, nil) }

func loadStatuswire(name string, warnings *slog.Logger) (app.Options, error) {
	name, data, err := read(name, DefaultFile, statuswire.DefaultConfig)
	if err != nil {
		return app.Options{}, err
	}
	return parse(name, data, warnings)
}

// read returns a configuration file's display name and contents.
func read(name, fallback string, builtIn func() []byte) (string, []byte, error) {
	given := name != ""
	if !given {
		name = fallback
	}
	data, err := os.ReadFile(name)
	switch {
	case err == nil:
		return name, data, nil
	case !given && errors.Is(err, fs.ErrNotExist):
		return "built-in " + fallback, builtIn(), nil
	}
	return "", nil, &Error{File: name, Text: fmt.Sprintf("the configuration file cannot be read: %v", safefile.PathCause(err))}
}

// Parse parses the contents of a statuswire.conf. name is used in errors and to resolve
// relative paths. Fields that the file does not set stay zero, which every component treats as
// its default.
func Parse(name string, data []byte) (app.Options, error) { return parse(name, data, nil) }

func parse(name string, data []byte, warnings *slog.Logger) (app.Options, error) {
	var o app.Options
	root, err := parseTree(name, data, warnings)
	if err != nil {
		return o, err
	}
	p := newParser(&o)
	p.block("", entriesOf(root.Block()), position{file: name})
	p.validateCombinations()
	if err := p.errs.err(); err != nil {
		return app.Options{}, err
	}
	if warnings != nil {
		p.warnOfReadableWebhookSecrets(warnings)
		p.warnOfUncountedWildcards(warnings)
	}
	return o, nil
}

// fileHasContent reports whether the file exists and contains exactly data.
func fileHasContent(name string, data []byte) bool {
	onDisk, err := os.ReadFile(name)
	return err == nil && bytes.Equal(onDisk, data)
}

// parseTree parses a statuswire.conf into a tree with lower-case keys.
func parseTree(name string, data []byte, warnings *slog.Logger) (*conffile.Node, error) {
	dir := "."
	if fileHasContent(name, data) {
		dir = filepath.Dir(name)
	}
	root, err := conffile.Parse(data, conffile.Options{Name: name, Dir: dir, Logger: warnings})
	if err != nil {
		return nil, fileErrors(err, func(text string) string { return text })
	}
	return root.Map(func(n *conffile.Node) { n.Rename(strings.ToLower) }), nil
}
