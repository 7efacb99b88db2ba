package broadcaster_test

import (
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/broadcaster"
)

// plainLog writes lines such as "msg=hi".
func plainLog(run *broadcaster.Run) *slog.Logger {
	return slog.New(run.LogHandler(&slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
			return slog.Attr{}
		}
		return a
	}}))
}

// logLines logs about a kilobyte per line, and returns the whole text.
func logLines(run *broadcaster.Run, count int) string {
	var all strings.Builder
	logger := plainLog(run)
	for i := range count {
		text := fmt.Sprint(strings.Repeat("é", 500), i)
		logger.Info(text)
		all.WriteString("msg=" + text + "\n")
	}
	return all.String()
}

var cutLog = regexp.MustCompile(`(?s)^(.*?)(?:\[… the log is cut here\]\n)?\[… (\d+) bytes of output omitted\]\n(.*)$`)

// wantCut checks that a stored log accounts for every byte, and returns its end.
func (s scenario) wantCut(stored, logged string) string {
	s.Helper()
	found := cutLog.FindStringSubmatch(stored)
	if found == nil {
		s.Fatalf("%d of %d bytes are stored, without a notice", len(stored), len(logged))
	}
	head, tail := found[1], found[3]
	omitted, _ := strconv.Atoi(found[2])
	if !strings.HasPrefix(logged, head) || !strings.HasSuffix(logged, tail) || len(head)+omitted+len(tail) != len(logged) {
		s.Fatalf("%d bytes, %d omitted, and %d bytes do not make the log of %d", len(head), omitted, len(tail), len(logged))
	}
	return tail
}
