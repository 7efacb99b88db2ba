package loglimit_test

import (
	"log/slog"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// logBuffer collects log output.
type logBuffer struct{ logtest.Log }

// lines returns the lines that contain text.
func (p *logBuffer) lines(text string) (found []string) {
	for line := range strings.Lines(p.String()) {
		if strings.Contains(line, text) {
			found = append(found, strings.TrimSuffix(line, "\n"))
		}
	}
	return found
}

func newLog(opts loglimit.Options) (*slog.Logger, *loglimit.Handler, *logBuffer) {
	p := &logBuffer{}
	h := loglimit.New(slog.NewTextHandler(p, nil), opts)
	return slog.New(h), h, p
}
