package bench

import (
	"fmt"
	"time"
)

// Each check returns nil or an error. Validate methods pass them to cmp.Or, which returns the
// first error.

func require(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

func checkRange(n int, unit string, low, high int) error {
	return require(n >= low && n <= high, "%d %s: use %d to %d", n, unit, low, high)
}

func checkRounds(n int) error { return checkRange(n, "rounds", 1, 1000) }

func checkDuration(name string, d, low time.Duration) error {
	return require(d >= low && d <= time.Hour, "%s %v: use %v to 1h", name, d, low)
}

func requireStatuswire(ok bool) error {
	return require(ok, "no binary to measure: build it with `make build`")
}

func requireCentrifugo(ok bool) error {
	return require(ok, "no Centrifugo binary: build it with `make .tools/bin/centrifugo`")
}
