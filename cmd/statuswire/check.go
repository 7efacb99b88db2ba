package main

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/statuswire/statuswire/config"
)

// fileFlags name the configuration files.
type fileFlags struct {
	Config string `placeholder:"FILE" help:"Settings of Statuswire. Default: statuswire.conf in this folder if there is one, else what is built in."`
	NATS   string `name:"nats" placeholder:"FILE" help:"Settings of the NATS server, added to the built-in ones. Default: nats.conf in this folder if there is one."`
}

func (f fileFlags) files() config.Files {
	return config.Files{Statuswire: f.Config, NATS: f.NATS}
}

type checkCommand struct {
	fileFlags
	Print   bool `help:"Print the effective configuration, both files with their defaults, instead of ok. Secrets are masked."`
	Connect bool `help:"Reach what the settings name as well: the key sets of the issuers of tokens, and the directory's database, which checks the queries."`
}

// Run prints "ok", or returns everything that is wrong. Warnings, and what follows
// from the settings on this machine, go to stderr.
func (c *checkCommand) Run(ctx context.Context, std streams) error {
	log := slog.New(slog.NewTextHandler(std.err, nil))
	opts, err := config.Load(c.files(), log)
	if err != nil {
		return err
	}
	opts.Report(log)
	if c.Connect {
		if err := reach(ctx, opts, log, func(line string) { fmt.Fprintln(std.out, line) }); err != nil {
			return err
		}
	}
	if c.Print {
		return config.Print(std.out, c.files())
	}
	_, err = fmt.Fprintln(std.out, "ok")
	return err
}
