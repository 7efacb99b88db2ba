package main

import (
	"context"
	"os/exec"
	"sync"
	"time"
)

// killDelay is the time that a cancelled command has to exit.
const killDelay = 3 * time.Second

// command returns a command that is killed, with its child processes, when ctx is done.
func command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.WaitDelay = killDelay
	cancelAsGroup(cmd)
	return cmd
}

// forEach calls do for the items in order, with at most jobs calls at once. It starts no
// call after ctx has ended.
func forEach[T any](ctx context.Context, jobs int, items []T, do func(T)) {
	queue := make(chan T, len(items))
	for _, item := range items {
		queue <- item
	}
	close(queue)
	var workers sync.WaitGroup
	for range jobs {
		workers.Go(func() {
			for item := range queue {
				if ctx.Err() == nil {
					do(item)
				}
			}
		})
	}
	workers.Wait()
}
