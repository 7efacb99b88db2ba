// Command stages runs make targets, also after one has failed, and prints a table of their results.
// `make check` and `make test-release` use it.
//
//	stages [-logs DIR] [-jobs N] TARGET... [meanwhile TARGET...] [then TARGET...]
//
// The word "then" waits for all targets before it. The targets after "meanwhile" run one at a time from
// the very start, with the lowest priority, and so use the CPU time that the others leave.
//
// It uses only the standard library, so it builds even when the product does not.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

var errUsage = errors.New("usage: stages [-logs DIR] [-jobs N] TARGET... [meanwhile TARGET...] [then TARGET...]")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := runStages(ctx, os.Args[1:], os.Stdout)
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
