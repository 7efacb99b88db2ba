package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// npmTestName stands for all tests of an npm package, which run together.
const npmTestName = "npm test"

var goTestEnded = regexp.MustCompile(`(?m)^--- (?:PASS|SKIP): (\S+)`)

// suite is a set of tests from one package that run in one process.
type suite struct {
	dir       string
	tests     []string
	npm, race bool

	binary   string        // compiled Go test binary
	passes   int           // runs in which every test passed
	finished []string      // tests that passed in a run that was cut short
	longest  time.Duration // duration of the longest run
	failure  string        // output of the run that failed
}

// compile builds the test binary in tmp, unless it exists or the suite needs none.
func (s *suite) compile(ctx context.Context, tmp string, raceFlags []string) bool {
	if s.npm || s.binary != "" {
		return true
	}
	dir, err := os.MkdirTemp(tmp, "")
	if err != nil {
		s.failure = err.Error()
		return false
	}
	binary := filepath.Join(dir, "package.test")
	args := []string{"go", "test", "-c", "-vet=off", "-ldflags=-w", "-tags", strings.Join(buildTags, ","), "-o", binary}
	if s.race {
		args = append(args, raceFlags...)
	}
	if output, err := command(ctx, append(args, "./"+s.dir)...).CombinedOutput(); err == nil {
		s.binary = binary
	} else if ctx.Err() == nil {
		s.failure = fmt.Sprintf("%s%v", output, err)
	}
	return s.binary != ""
}

// run runs the tests once. Their temporary files go to tmp, because a test that is cut short
// does not remove them.
func (s *suite) run(ctx context.Context, tmp string) {
	args := []string{"npm", "test", "--silent"}
	if !s.npm {
		args = []string{s.binary, "-test.v", "-test.paniconexit0", "-test.run", "^(" + strings.Join(s.tests, "|") + ")$"}
	}
	cmd := command(ctx, args...)
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), "TMPDIR="+tmp)
	start := time.Now()
	output, err := cmd.CombinedOutput()
	s.longest = max(s.longest, time.Since(start))
	switch {
	case err == nil:
		s.passes++
	case ctx.Err() == nil || !s.npm && slices.ContainsFunc(strings.Split(string(output), "\n"), goTestFailed.MatchString):
		s.failure = fmt.Sprintf("%s%v", output, err)
	default:
		for _, m := range goTestEnded.FindAllSubmatch(output, -1) {
			s.finished = append(s.finished, string(m[1]))
		}
	}
}

// unfinished returns the tests that the time limit left without any result.
func (s *suite) unfinished() []string {
	if s.passes > 0 || s.failure != "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.tests), func(name string) bool { return slices.Contains(s.finished, name) })
}
