// Command directory compares the PostgreSQL directory with the built-in one.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("directory", run) }

func run(ctx context.Context, args []string) error {
	opts := bench.DefaultDirectoryOptions()
	flags := flag.NewFlagSet("directory", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.StringVar(&opts.Postgres, "postgres", "", "`URL` of a database in which to create and drop the schema statuswire_bench")
	flags.IntVar(&opts.Conversations, "conversations", opts.Conversations, "total number of conversations")
	flags.IntVar(&opts.Users, "users", opts.Users, "number of users")
	flags.IntVar(&opts.Logins, "logins", opts.Logins, "number of users that log in")
	flags.IntVar(&opts.AtOnce, "at-once", opts.AtOnce, "concurrent logins")
	verbose := flags.Bool("v", false, "print server logs")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunDirectory(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
