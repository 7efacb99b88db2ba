package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"text/tabwriter"
	"time"
)

// runChanged repeats the changed tests under CPU load. A single failed run fails the test.
func runChanged(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("changed", flag.ContinueOnError)
	since := flags.String("since", "HEAD", "commit to compare the work tree with")
	limit := flags.Duration("limit", 5*time.Minute, "time limit, compilation included")
	runs := flags.Int("runs", 20, "most runs of each test")
	raceFlags := flags.String("race-flags", "-race", "build flags for unit tests")
	if flags.Parse(args) != nil || flags.NArg() > 0 || *runs < 1 {
		return errUsage
	}
	deadline := time.Now().Add(*limit - killDelay)
	changed, err := selectChanged(ctx, *since)
	if err != nil {
		return err
	}
	for _, reason := range changed.omitted {
		fmt.Fprintln(out, "not repeated:", reason)
	}
	if len(changed.suites) == 0 {
		fmt.Fprintf(out, "no test to repeat has changed since %s; SINCE=COMMIT compares with another commit\n", *since)
		return nil
	}
	fmt.Fprintf(out, "repeating the tests that changed since %s, up to %d times within %v\n", *since, *runs, *limit)
	if err := repeat(ctx, changed.suites, *runs, deadline, strings.Fields(*raceFlags)); err != nil {
		return err
	}
	return errors.Join(reportSuites(out, changed.suites), ctx.Err())
}

// repeat runs the suites in rounds, so each has its first run before any has its second.
func repeat(ctx context.Context, suites []*suite, runs int, deadline time.Time, raceFlags []string) error {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	tmp, err := os.MkdirTemp("", "")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	if err := os.Chmod(tmp, 0o711); err != nil { // under root, PostgreSQL runs as another user
		return err
	}
	cores := runtime.GOMAXPROCS(0)
	for round := range runs {
		// The first round compiles, and a busy loop would only slow that down.
		if round == 1 {
			defer keepBusy(cores)()
		}
		forEach(ctx, 2*cores, suites, func(s *suite) {
			if s.failure == "" && time.Until(deadline) > s.longest && s.compile(ctx, tmp, raceFlags) {
				s.run(ctx, tmp)
			}
		})
	}
	return nil
}

// keepBusy runs a busy loop on the given number of cores until stop is called.
func keepBusy(cores int) (stop func()) {
	var stopped atomic.Bool
	var loops sync.WaitGroup
	for range cores {
		loops.Go(func() {
			for !stopped.Load() {
			}
		})
	}
	return func() {
		stopped.Store(true)
		loops.Wait()
	}
}

// reportSuites prints the failures and a table. It returns an error if a test failed, or if
// none finished.
func reportSuites(out io.Writer, suites []*suite) error {
	var err error
	for _, s := range suites {
		if s.failure != "" {
			fmt.Fprintf(out, "\n%s failed in run %d:\n%s", s.dir, s.passes+1, excerpt(s.failure))
			err = errors.New("a changed test failed")
		}
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\npackage\ttests\tpassed runs\tresult")
	total, unfinished := 0, 0
	for _, s := range suites {
		result, remaining := passed, s.unfinished()
		if s.failure != "" {
			result = failed + " " + strings.Join(failedTests(s.failure), ", ")
		} else if len(remaining) > 0 {
			result = fmt.Sprintf("%d unfinished, such as %s", len(remaining), remaining[0])
		}
		fmt.Fprintf(table, "%s\t%d\t%d\t%s\n", s.dir, len(s.tests), s.passes, result)
		total, unfinished = total+len(s.tests), unfinished+len(remaining)
	}
	if unfinished == total {
		err = errors.New("no test finished within the time limit")
	} else if unfinished > 0 {
		fmt.Fprintf(table, "%d of %d tests did not finish within the time limit and were NOT checked; choose a later SINCE\n", unfinished, total)
	}
	return errors.Join(err, table.Flush())
}
