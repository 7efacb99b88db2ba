package loglimit

import (
	"context"
	"log"
	"log/slog"
	"net/netip"
	"strings"
)

type sourceKey struct{}

// source is the grouping information that Context attaches.
type source struct {
	group string
	from  netip.Addr
}

// Context returns a context for Logger.Log that sets the group and client address of a line
// with a variable message. Pass the zero Addr if the address is unknown.
func Context(groupText string, from netip.Addr) context.Context {
	return context.WithValue(context.Background(), sourceKey{}, source{groupText, from})
}

// Lines returns a log.Logger for libraries, such as the ErrorLog of net/http. Messages are
// grouped by their text before the first digit or bracket, where an address would start. Any
// lines after the first are logged as the stack.
func Lines(l *slog.Logger, level slog.Level) *log.Logger {
	return log.New(lineWriter{l, level}, "", 0)
}

type lineWriter struct {
	logger *slog.Logger
	level  slog.Level
}

func (w lineWriter) Write(p []byte) (int, error) {
	text, stack, _ := strings.Cut(strings.TrimSuffix(string(p), "\n"), "\n")
	groupText := text
	from := netip.Addr{}
	if i := strings.IndexAny(text, "[0123456789"); i >= 0 {
		groupText = text[:i]
		word, _, _ := strings.Cut(text[i:], " ")
		if a, err := netip.ParseAddrPort(strings.TrimSuffix(word, ":")); err == nil {
			from = a.Addr()
		}
	}
	var attrs []slog.Attr
	if stack = strings.TrimSpace(stack); stack != "" {
		attrs = append(attrs, slog.String(stackKey, stack))
	}
	w.logger.LogAttrs(Context(strings.TrimSpace(groupText), from), w.level, text, attrs...)
	return len(p), nil
}
