package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// slowStepTime is when the log names a step that has not finished.
const slowStepTime = 5 * time.Second

// step is a named cleanup action registered during Start.
type step struct {
	name string
	stop func(context.Context) error
}

// steps is the cleanup list: last in, first out.
type steps []step

func (s *steps) add(name string, stop func(context.Context) error) {
	*s = append(*s, step{name, stop})
}

type component interface {
	Start(context.Context) error
	Stop(context.Context) error
}

// start starts c and, if that succeeds, adds its Stop as the step with the given name.
func (s *steps) start(ctx context.Context, c component, name string) error {
	if err := c.Start(ctx); err != nil {
		return err
	}
	s.add(name, c.Stop)
	return nil
}

// run executes the steps in reverse order, each with the given timeout. It continues after
// errors and joins them.
func (s *steps) run(ctx context.Context, timeout time.Duration, log *slog.Logger) error {
	var errs []error
	for len(*s) > 0 {
		last := (*s)[len(*s)-1]
		*s = (*s)[:len(*s)-1]
		stepCtx, cancel := context.WithTimeout(ctx, timeout)
		startedAt := time.Now()
		slow := time.AfterFunc(slowStepTime, func() { log.Info("still stopping", "step", last.name) })
		err := last.stop(stepCtx)
		slow.Stop()
		cancel()
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", last.name, err))
		}
		log.Debug("stopped", "step", last.name, "took", time.Since(startedAt), "error", err)
	}
	return errors.Join(errs...)
}
