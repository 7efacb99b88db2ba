// Command gate runs the tests for the Makefile, from the root of the repository.
//
//	gate stages [-logs DIR] [-jobs N] TARGET... [then TARGET...]
//	gate changed [-since COMMIT] [-limit 5m] [-runs 20]
//	gate test -stage TARGET [-keep DIR] [-except PACKAGES] go test [FLAG...]
//	gate list
//
// stages runs make targets and summarizes their results. changed repeats the tests that were
// added or edited since a commit. test runs the Go tests whose directives put them in a stage,
// and list prints every Go test with its tier and stages. The command uses only the standard
// library and package tiers, so it builds even when the product does not.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
)

var errUsage = errors.New("usage: gate stages [flags] TARGET... | gate changed [flags] | gate test -stage TARGET [flags] COMMAND... | gate list")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, err)
	if errors.Is(err, errUsage) {
		os.Exit(2)
	}
	os.Exit(1)
}

func run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) > 0 {
		switch args[0] {
		case "stages":
			return runStages(ctx, args[1:], out)
		case "test":
			return runTests(ctx, args[1:], out)
		case "list":
			return runList(args[1:], out)
		case "changed":
			return runChanged(ctx, args[1:], out)
		}
	}
	return errUsage
}
