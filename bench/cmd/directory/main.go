// Command directory measures a server whose conversations are in PostgreSQL beside one
// that has them in itself, and prints a table. See docs/reference/benchmarks.md.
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
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "the binary that is measured")
	flags.StringVar(&opts.Postgres, "postgres", "", "the `URL` of a database in which the schema statuswire_bench is made, and dropped")
	flags.IntVar(&opts.Conversations, "conversations", opts.Conversations, "of all users together")
	flags.IntVar(&opts.Users, "users", opts.Users, "who have them")
	flags.IntVar(&opts.Logins, "logins", opts.Logins, "how many of the users log in")
	flags.IntVar(&opts.AtOnce, "at-once", opts.AtOnce, "logins under way at a time")
	verbose := flags.Bool("v", false, "print what the servers log")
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
