package main

import (
	"errors"
	"fmt"
	"go/build"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/testutil/tiers"
)

// goStage is a make target that runs Go tests with `gate test`.
type goStage struct {
	target  string
	tier    tiers.Tier // of the make target that has this stage
	tags    []string   // build tags
	selects func(tiers.Func) bool
}

var (
	e2eTags    = []string{"e2e"}
	compatTags = []string{"compat"}
)

// homeStages divide the tests among them. A test belongs to the first one that has its tier
// and its group, and whose tags build its file.
var homeStages = []goStage{
	{"test-unit", tiers.Test, nil, inGroup("")},
	{"test-e2e", tiers.Test, e2eTags, inGroup("")},

	{"check-unit", tiers.Check, nil, inGroup("")},
	{"check-browser", tiers.Check, e2eTags, func(f tiers.Func) bool { return f.Browser && f.Group == "" }},
	{"check-e2e", tiers.Check, e2eTags, inGroup("")},
	{"test-compat", tiers.Check, compatTags, inGroup("")},
	{"test-monitoring", tiers.Check, e2eTags, inGroup("monitoring")},
	{"check-stress", tiers.Check, e2eTags, inGroup("stress")},

	{"test-slow", tiers.Release, []string{"e2e", "compat"}, inGroup("")},
	{"test-bench", tiers.Release, nil, inGroup("bench")},
	{"test-stress", tiers.Release, e2eTags, inGroup("stress")},
	{"test-frameworks", tiers.Release, e2eTags, inGroup("frameworks")},
	{"test-deploy", tiers.Release, []string{"e2e", "compat"}, inGroup("deploy")},
	{"test-dist", tiers.Release, []string{"e2e", "dist"}, inGroup("dist")},
}

// repeatStages run tests of the home stages again, under other conditions.
var repeatStages = []goStage{
	{"test-unit-race", tiers.Check, []string{"race"}, func(f tiers.Func) bool {
		return f.Race && !f.NoRace && f.Tier != tiers.Release && f.Group == ""
	}},
	{"test-browser", tiers.Release, e2eTags, func(f tiers.Func) bool { return f.Browser }},
}

func inGroup(group string) func(tiers.Func) bool {
	return func(f tiers.Func) bool { return f.Group == group }
}

// plannedTest is a test with the targets of the stages that run it. Its home stage is the first.
type plannedTest struct {
	tiers.Func
	stages []string
}

// loadPlan returns all tests below the working directory. A test without a home stage is an error.
func loadPlan() ([]plannedTest, error) {
	tests, err := tiers.Load(".")
	if err != nil {
		return nil, err
	}
	var plan []plannedTest
	var problems []error
	for _, f := range tests {
		runs := func(s goStage) bool { return s.selects(f) && buildsOnSomeSystem(f.File, s.tags) }
		home := slices.IndexFunc(homeStages, func(s goStage) bool { return s.tier == f.Tier && runs(s) })
		if home < 0 {
			problems = append(problems, fmt.Errorf("%s: no stage runs %s, with tier %s, group %q and this file's build tags: "+
				"choose //test:tier and //test:group from internal/testutil/gate/plan.go", f.File, f.Name, f.Tier, f.Group))
			continue
		}
		test := plannedTest{f, []string{homeStages[home].target}}
		for _, s := range repeatStages {
			if runs(s) {
				test.stages = append(test.stages, s.target)
			}
		}
		plan = append(plan, test)
	}
	return plan, errors.Join(problems...)
}

// buildsOnSomeSystem keeps the plan the same on every operating system.
func buildsOnSomeSystem(file string, tags []string) bool {
	return slices.ContainsFunc([]string{"linux", "darwin", "windows", "freebsd"}, func(system string) bool {
		return buildsOn(system, file, tags)
	})
}

// builds reports whether the file's build constraints hold on this platform with the tags.
func builds(file string, tags ...string) bool { return buildsOn(build.Default.GOOS, file, tags) }

func buildsOn(system, file string, tags []string) bool {
	buildCtx := build.Default
	buildCtx.GOOS, buildCtx.BuildTags = system, tags
	ok, err := buildCtx.MatchFile(path.Split(file))
	return ok && err == nil
}

// runList prints each test's package, name, tier and stages, separated by tabs.
func runList(args []string, out io.Writer) error {
	if len(args) > 0 {
		return errUsage
	}
	plan, err := loadPlan()
	for _, test := range plan {
		fmt.Fprintf(out, "%s\t%s\t%s\t%s\n", test.Package, test.Name, test.Tier, strings.Join(test.stages, ","))
	}
	return err
}
