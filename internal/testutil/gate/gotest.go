package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

// runTests runs the Go tests of a stage. It completes a `go test` command line with the stage's
// build tags, test names and packages.
func runTests(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("test", flag.ContinueOnError)
	target := flags.String("stage", "", "make target whose tests run")
	keep := flags.String("keep", "", "directory that keeps the test binaries")
	except := flags.String("except", "", "packages to leave out, separated by spaces")
	if flags.Parse(args) != nil || flags.NArg() == 0 {
		return errUsage
	}
	stages := slices.Concat(homeStages, repeatStages)
	i := slices.IndexFunc(stages, func(s goStage) bool { return s.target == *target })
	if i < 0 {
		return fmt.Errorf("unknown stage %q: add it to internal/testutil/gate/plan.go", *target)
	}
	plan, err := loadPlan()
	if err != nil {
		return err
	}
	excepted := strings.Fields(strings.ReplaceAll(*except, modulePrefix, ""))
	plan = slices.DeleteFunc(plan, func(test plannedTest) bool { return slices.Contains(excepted, test.Package) })
	if !slices.ContainsFunc(plan, func(test plannedTest) bool { return slices.Contains(test.stages, *target) }) {
		return fmt.Errorf("stage %s has no tests", *target)
	}
	for n, b := range batches(plan, stages[i]) {
		line := slices.Concat(flags.Args(), []string{"-tags=" + strings.Join(stages[i].tags, ","), b.filter()})
		if *keep != "" {
			line = append(line, fmt.Sprintf("-o=%s/%d/", *keep, n))
		}
		cmd := command(ctx, append(line, b.packages...)...)
		cmd.Stdout, cmd.Stderr = out, out
		err = errors.Join(err, cmd.Run())
	}
	return err
}

// batch is a set of packages that one go command tests.
type batch struct {
	packages []string
	selected map[string]bool // has the name of every test of the packages
}

// batches divides the packages that have tests of the stage among few go commands.
func batches(plan []plannedTest, s goStage) []*batch {
	packages, needed := map[string]map[string]bool{}, map[string]bool{}
	for _, test := range plan {
		if !builds(test.File, s.tags...) {
			continue
		}
		dir, selected := "./"+test.Package, slices.Contains(test.stages, s.target)
		if packages[dir] == nil {
			packages[dir] = map[string]bool{}
		}
		// Packages p and p_test share a binary, and may both have the name.
		packages[dir][test.Name] = packages[dir][test.Name] || selected
		if selected {
			needed[dir] = true
		}
	}
	var all []*batch
	for _, dir := range slices.Sorted(maps.Keys(needed)) {
		i := slices.IndexFunc(all, func(b *batch) bool { return b.accepts(dir, packages[dir]) })
		if i < 0 {
			i, all = len(all), append(all, &batch{selected: map[string]bool{}})
		}
		all[i].packages = append(all[i].packages, dir)
		maps.Copy(all[i].selected, packages[dir])
	}
	return all
}

// accepts reports whether a package can join the batch. A go command has one filter for all its
// packages, and names each kept binary after the last element of the import path.
func (b *batch) accepts(dir string, tests map[string]bool) bool {
	for name, selected := range tests {
		if other, ok := b.selected[name]; ok && other != selected {
			return false
		}
	}
	binary := func(dir string) string { return path.Base(path.Join(modulePrefix, dir)) }
	return !slices.ContainsFunc(b.packages, func(other string) bool { return binary(other) == binary(dir) })
}

// filter returns a -run or a -skip flag, whichever has fewer names: an argument's length is limited.
func (b *batch) filter() string {
	names := map[bool][]string{}
	for _, name := range slices.Sorted(maps.Keys(b.selected)) {
		names[b.selected[name]] = append(names[b.selected[name]], name)
	}
	if len(names[true]) <= len(names[false]) {
		return "-run=^(" + strings.Join(names[true], "|") + ")$"
	}
	return "-skip=^(" + strings.Join(names[false], "|") + ")$"
}
