//go:build integration

package main

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestStagesContinueAfterFailure(t *testing.T) {
	enterModule(t, files{
		"Makefile":         "unit:\n\tgo test -vet=off ./...; s=$$?; touch ended; exit $$s\nlater:\n\ttest -f ended\n\t@echo chatter\n",
		"a/a_test.go":      `package a; import "testing"; func TestA(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Error("the reason") }) }`,
		"broken/b_test.go": `package b; var _ = missing`,
	})
	out, err := stages(t, "-jobs", "2", "unit", "then", "later")
	if err == nil || strings.Contains(out, "chatter") {
		t.Errorf("error %v, output:\n%s", err, out)
	}
	expectLines(t, out, `^unit: a_test.go:1: the reason$`, `^unit +FAILED .* example.com/m/a: TestA/sub$`, `^ +example.com/m/broken \[build failed\]$`, `^later +passed +\d+:\d\d`, `^total +FAILED`)
	log, err := os.ReadFile("bin/logs/later.log")
	testkit.Must(t, err)
	expectLines(t, string(log), "chatter")

	out, err = stages(t, "later")
	testkit.Must(t, err)
	expectLines(t, out, `^total +passed`)
}

func TestBackgroundStagesSpanEarlierPhasesWithLowestPriority(t *testing.T) {
	enterModule(t, files{"Makefile": `
first:
	until test -f started; do sleep 0.05; done
second:
	touch second.ended
compile:
	touch started
	until test -f second.ended; do sleep 0.05; done
	ps -o nice= -p $$$$ >priority
last:
	test $$(cat priority) -ge 19
`})
	out, err := stages(t, "first", "then", "second", "meanwhile", "compile", "then", "last")
	if err != nil {
		t.Errorf("error %v, output:\n%s", err, out)
	}
	expectLines(t, out, `^compile +passed`, `^last +passed`)
}

func TestInterruptStopsStagesAndFails(t *testing.T) {
	enterModule(t, files{"Makefile": "hang:\n\t(trap 'touch ended; exit' TERM; touch started; while :; do sleep 0.1; done) & wait\nlater:\n"})
	ctx, interrupt := context.WithCancel(t.Context())
	go func() {
		testkit.Poll(exists("started"))
		interrupt()
	}()
	var out strings.Builder
	if runStages(ctx, []string{"hang", "later"}, &out) == nil {
		t.Error("an interrupted run passed")
	}
	expectLines(t, out.String(), `^hang +interrupted`, `^later +not run`)
	testkit.Eventually(t, "the stage's child process ends", exists("ended"))
}
