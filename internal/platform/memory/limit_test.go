package memory

import (
	"log/slog"
	"math"
	"os"
	"runtime/debug"
	"testing"
)

func TestSetLimitRespectsGOMEMLIMIT(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
	logger := slog.New(slog.DiscardHandler)

	const explicit = 3 << 40
	debug.SetMemoryLimit(explicit)
	t.Setenv("GOMEMLIMIT", "3TiB")
	SetLimit(logger)
	if got := debug.SetMemoryLimit(-1); got != explicit {
		t.Errorf("with GOMEMLIMIT the limit became %d, want %d", got, int64(explicit))
	}

	if err := os.Unsetenv("GOMEMLIMIT"); err != nil {
		t.Fatal(err)
	}
	SetLimit(logger)
	if got := debug.SetMemoryLimit(-1); got <= 0 || got == explicit || got == math.MaxInt64 {
		t.Errorf("without GOMEMLIMIT the limit is %d", got)
	}
}
