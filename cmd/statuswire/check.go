package main

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/statuswire/statuswire/config"
)

// fileFlags name the configuration files.
type fileFlags struct {
	Config string `env:"STATUSWIRE_CONFIG" placeholder:"FILE" help:"Statuswire configuration file. Default: ./statuswire.conf if it exists, otherwise the built-in defaults."`
	NATS   string `name:"nats" env:"STATUSWIRE_NATS" placeholder:"FILE" help:"NATS configuration file, merged into the built-in one. Default: ./nats.conf if it exists."`
}

func (f fileFlags) files() config.Files {
	return config.Files{Statuswire: f.Config, NATS: f.NATS}
}

type checkCommand struct {
	fileFlags
	Print   bool `help:"Print the effective configuration of both files, including defaults. Secrets are masked."`
	Connect bool `help:"Also fetch the token issuers' key sets and test the external directory, including its queries."`
}

// Run prints "ok" or returns all configuration errors. Warnings and machine-dependent derived
// values go to stderr.
func (c *checkCommand) Run(ctx context.Context, std streams) error {
	log := slog.New(slog.NewTextHandler(std.err, nil))
	opts, err := config.Load(c.files(), log)
	if err != nil {
		return err
	}
	opts.Report(log)
	if c.Connect {
		if err := probeDependencies(ctx, opts, log, func(line string) { fmt.Fprintln(std.out, line) }); err != nil {
			return err
		}
	}
	if c.Print {
		return config.Print(std.out, c.files())
	}
	_, err = fmt.Fprintln(std.out, "ok")
	return err
}
