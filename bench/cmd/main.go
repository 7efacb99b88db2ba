// Command cmd runs Statuswire's benchmarks: "go run ./bench/cmd" lists them. Each subcommand turns
// its flags into the options of one benchmark in internal/bench, runs it and prints the report.
// bench/README.md describes the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

// command is a subcommand. run defines its flags on f, parses them and runs the benchmark.
type command struct {
	name, summary string
	run           func(ctx context.Context, f *flags) error
}

func main() {
	if err := start(os.Args[1:]); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func start(args []string) error {
	if len(args) > 0 && args[0] == "serve" { // a benchmark has started this program as a helper
		return bench.Serve(args[1:])
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	return run(ctx, args, os.Stdout, os.Stderr)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	if len(args) == 0 || slices.Contains([]string{"help", "-h", "-help", "--help"}, args[0]) {
		fmt.Fprint(stdout, "Usage: go run ./bench/cmd BENCHMARK [flags]\n\nEach benchmark lists its flags with -h.\n\n")
		for _, c := range commands {
			fmt.Fprintf(stdout, "  %-14s %s\n", c.name, c.summary)
		}
		return nil
	}
	i := slices.IndexFunc(commands, func(c command) bool { return c.name == args[0] })
	if i < 0 {
		return fmt.Errorf("unknown benchmark %q: -h lists them", args[0])
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	f := &flags{FlagSet: flag.NewFlagSet(args[0], flag.ContinueOnError), args: args[1:], self: self, stdout: stdout}
	f.SetOutput(stderr)
	return commands[i].run(ctx, f)
}

// flags holds the flags and the context of one subcommand. Its methods int and duration use the
// current value of the variable as the default.
type flags struct {
	*flag.FlagSet
	args    []string
	self    string // path of this program
	stdout  io.Writer
	verbose bool
	log     *io.Writer // set to the standard error by -v
}

func (f *flags) int(p *int, name, usage string)                { f.IntVar(p, name, *p, usage) }
func (f *flags) duration(p *time.Duration, name, usage string) { f.DurationVar(p, name, *p, usage) }
func (f *flags) rounds(p *int)                                 { f.int(p, "rounds", "number of rounds") }

// list defines a flag whose values are separated by commas.
func (f *flags) list(p *[]string, name, usage string) {
	f.Func(name, usage+" (default "+strings.Join(*p, ",")+")", func(list string) error {
		*p = strings.Split(list, ",")
		return nil
	})
}

// common defines -statuswire and -v.
func (f *flags) common(statuswire *string, log *io.Writer) {
	f.StringVar(statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	f.BoolVar(&f.verbose, "v", false, "print progress and the server logs")
	f.log = log
}

func (f *flags) before(p *string) {
	f.StringVar(p, "before", "", "path of a second Statuswire binary to compare with")
}

func (f *flags) redis(path *string) {
	f.StringVar(path, "redis", "", "path of redis-server, to measure Centrifugo with Redis too")
}

func (f *flags) centrifugo(p *string) {
	f.StringVar(p, "centrifugo", ".tools/bin/centrifugo", "path of the Centrifugo binary")
}

// options defines the flags that all benchmarks with bench.Options have.
func (f *flags) options(opts *bench.Options) {
	opts.Self = f.self
	f.common(&opts.Statuswire, &opts.Log)
	f.duration(&opts.Duration, "duration", "measurement time per server and round")
	f.duration(&opts.WarmUp, "warm-up", "warm-up time per server")
	f.rounds(&opts.Rounds)
}

// load defines the flags that select the servers, the sockets and the publishers.
func (f *flags) load(opts *bench.Options) {
	f.int(&opts.Row.Sockets, "sockets", "number of sockets")
	f.int(&opts.Row.Subjects, "subjects", "number of subjects; sockets are divided evenly among them")
	f.int(&opts.Publishers, "publishers", "number of NATS connections that publish to statuswire and jetstream")
	f.list(&opts.Servers, "servers", "servers to measure, of statuswire, jetstream and centrifugo")
}

func (f *flags) parse() error {
	err := f.Parse(f.args)
	if f.verbose {
		*f.log = f.Output()
	}
	return err
}

// selectRows parses the flags, with -row added, and returns the workloads that -row selects.
func selectRows[Row any](f *flags, rows []Row, nameOf func(Row) string) ([]Row, error) {
	var names []string
	for _, row := range rows {
		names = append(names, nameOf(row))
	}
	choices := strings.Join(names, ", ") + " or all"
	name := f.String("row", "all", "workload: "+choices)
	if err := f.parse(); err != nil || *name == "all" {
		return rows, err
	}
	if i := slices.Index(names, *name); i >= 0 {
		return rows[i : i+1], nil
	}
	return nil, fmt.Errorf("unknown row %q: use %s", *name, choices)
}

// runAndPrint parses the flags unless that has been done, runs a benchmark with the resulting
// options, and prints its report.
func runAndPrint[Options, Report any](ctx context.Context, f *flags, opts *Options, run func(context.Context, Options) (Report, error), print func(Report, io.Writer) error) error {
	if !f.Parsed() {
		if err := f.parse(); err != nil {
			return err
		}
	}
	report, err := run(ctx, *opts)
	if err != nil {
		return err
	}
	return print(report, f.stdout)
}
