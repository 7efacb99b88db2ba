package config

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/conffile"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// Print writes the effective configuration: each file on top of its built-in defaults, with
// everything that may be a secret masked. It checks only the syntax; Load checks the rest.
func Print(w io.Writer, f Files) error {
	name, data, err := read(f.Statuswire, DefaultFile, statuswire.DefaultConfig)
	if err != nil {
		return err
	}
	settings, err := parseTree(name, data, nil)
	if err != nil {
		return err
	}
	defaults, err := parseTree("built-in "+DefaultFile, statuswire.DefaultConfig(), nil)
	if err != nil {
		return err
	}
	natsName, data, err := read(f.NATS, DefaultNATSFile, statuswire.DefaultNATSConfig)
	if err != nil {
		return err
	}
	nats, err := natsconf.Effective(natsconf.Options{Name: natsName, Text: data, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return fileErrors(err, adviseNATS)
	}
	settingsText, _ := conffile.Format(conffile.Mask(conffile.Overlay(defaults, settings)))
	natsText, _ := conffile.Format(conffile.Mask(nats))
	_, err = fmt.Fprintf(w, "# Statuswire settings: %q and the defaults\n%s\n# NATS server: %q and the defaults\n%s", name, settingsText, natsName, natsText)
	return err
}
