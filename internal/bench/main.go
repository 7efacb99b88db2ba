package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// Main calls run with the command-line arguments and a context that SIGINT and SIGTERM cancel.
// It then exits as Exit does.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func Main(name string, run func(ctx context.Context, args []string) error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	Exit(name, run(ctx, os.Args[1:]))
}

// Exit prints err with the command's name and exits with status 1. If err is nil or
// flag.ErrHelp, it exits with status 0.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func Exit(name string, err error) {
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, name+":", err)
		os.Exit(1)
	}
	os.Exit(0)
}
