package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
)

// The results of a stage.
const (
	passed      = "passed"
	failed      = "FAILED"
	interrupted = "interrupted"
	notRun      = "not run"
)

// stage is a make target and its result.
type stage struct {
	target       string
	inBackground bool
	result       string
	elapsed, cpu time.Duration
	failedTests  []string
	reason       string // of the first failed test
}

// phase holds the stages between two words "then".
type phase struct {
	stages     []*stage
	background []*stage // those after the word "meanwhile"
}

func parsePhases(args []string) (phases []phase, all []*stage) {
	phases = []phase{{}}
	inBackground := false
	for _, arg := range args {
		switch arg {
		case "then":
			phases = append(phases, phase{})
			inBackground = false
		case "meanwhile":
			inBackground = true
		default:
			s := &stage{target: arg, inBackground: inBackground, result: notRun}
			all = append(all, s)
			last := &phases[len(phases)-1]
			if inBackground {
				last.background = append(last.background, s)
			} else {
				last.stages = append(last.stages, s)
			}
		}
	}
	return phases, all
}

// runStages runs every target, whatever the results of the others.
func runStages(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("stages", flag.ContinueOnError)
	logs := flags.String("logs", "bin/logs", "directory for the output of each stage")
	jobs := flags.Int("jobs", 1, "stages that run at once")
	if flags.Parse(args) != nil || flags.NArg() == 0 || *jobs < 1 {
		return errUsage
	}
	if err := os.MkdirAll(*logs, 0o755); err != nil {
		return err
	}
	phases, all := parsePhases(flags.Args())
	fmt.Fprintf(out, "running %d stages; their output is in %s\n", len(all), *logs)

	start := time.Now()
	var printing sync.Mutex // guards out
	run := func(s *stage) {
		details := s.run(ctx, filepath.Join(*logs, s.target+".log"))
		printing.Lock()
		defer printing.Unlock()
		fmt.Fprintf(out, "[%s] %s %s\n%s", minutes(time.Since(start)), s.target, s.result, details)
	}
	background := make([]sync.WaitGroup, len(phases))
	for i, p := range phases {
		background[i].Go(func() { forEach(ctx, 1, p.background, run) })
	}
	for i, p := range phases {
		forEach(ctx, *jobs, p.stages, run)
		background[i].Wait()
	}
	return summarize(out, all, time.Since(start))
}

// run runs the stage. On failure it returns an excerpt of the output.
func (s *stage) run(ctx context.Context, logPath string) string {
	s.result = failed
	log, err := os.Create(logPath)
	if err != nil {
		return err.Error() + "\n"
	}
	defer log.Close()
	args := []string{"make", "--keep-going", s.target}
	if s.inBackground {
		args = append([]string{"nice", "-n", "19"}, args...)
	}
	cmd := command(ctx, args...)
	cmd.Stdout = log
	cmd.Stderr = log
	start := time.Now()
	err = cmd.Run()
	s.elapsed = time.Since(start)
	if state := cmd.ProcessState; state != nil {
		s.cpu = state.UserTime() + state.SystemTime()
	}
	if err == nil {
		s.result = passed
		return ""
	}
	output, readErr := os.ReadFile(logPath)
	s.failedTests = failedTests(string(output))
	s.reason = firstReason(string(output))
	if ctx.Err() != nil {
		s.result = interrupted
		return ""
	}
	return fmt.Sprintf("%s%v; the full output is in %s\n", excerpt(string(output)), errors.Join(err, readErr), logPath)
}

// summarize prints the table, and returns an error unless every stage passed. It repeats the reasons,
// because CI may keep only the end of the output.
func summarize(out io.Writer, stages []*stage, elapsed time.Duration) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nstage\tresult\ttime\tCPU\tfailed tests")
	var cpu time.Duration
	var err error
	result := passed
	for _, s := range stages {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", s.target, s.result, minutes(s.elapsed), minutes(s.cpu), strings.Join(s.failedTests, "\n\t\t\t\t"))
		cpu += s.cpu
		if s.result != passed {
			result = failed
			err = errors.New("not every stage passed; repeat one with: make STAGE")
		}
	}
	fmt.Fprintf(table, "total\t%s\t%s\t%s\t\n", result, minutes(elapsed), minutes(cpu))
	err = errors.Join(err, table.Flush())
	for _, s := range stages {
		if s.reason != "" {
			fmt.Fprintf(out, "%s: %.300s\n", s.target, s.reason)
		}
	}
	return err
}

func minutes(d time.Duration) string {
	seconds := int(d.Round(time.Second).Seconds())
	return fmt.Sprintf("%2d:%02d", seconds/60, seconds%60)
}
