package engine

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// serverLog forwards nats-server's log to slog. It keeps the first fatal message, because the
// embedded server only logs it and returns, where the standalone program would exit. Errors not
// caused by a single client may concern a stream, so they signal errorLogged.
type serverLog struct {
	logger          *slog.Logger
	errorLogged     chan<- struct{}
	load            *loadWatch
	gate            *gate
	onPublishDenied func(subject string)
	onJetStreamStop func() // the server waits for it

	mu              sync.Mutex // guards the fields below
	firstFatal      error
	streamWriteErrs map[string]string // by stream; these streams no longer accept writes
	lastWriteErr    string            // from any store or Raft log
}

func newServerLog(logger *slog.Logger, errorLogged chan<- struct{}, load *loadWatch) *serverLog {
	return &serverLog{logger: logger.With("from", "nats-server"), errorLogged: errorLogged, load: load, streamWriteErrs: map[string]string{}}
}

// fatal returns the first fatal error that the server logged, or nil.
func (l *serverLog) fatal() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.firstFatal
}

// writeError returns the write error that the stream's store has logged, or "". The error
// persists until the server restarts, but the health check shows it only after another write is
// attempted (nats-server 2.15.3, setWriteErr in filestore.go).
func (l *serverLog) writeError(stream string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.streamWriteErrs[stream]
}

// lastWriteError returns the most recent write error of any store. In a cluster, a write error
// disables JetStream on this server.
func (l *serverLog) lastWriteError() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastWriteErr
}

func (l *serverLog) recordWriteError(text string) {
	for _, marker := range []string{"] Critical write error: ", "] Error storing entry to WAL: "} {
		if _, cause, failed := strings.Cut(text, marker); failed {
			l.mu.Lock()
			l.lastWriteErr = cause
			l.mu.Unlock()
		}
	}
	rest, isStore := strings.CutPrefix(text, "Filestore [")
	stream, cause, failed := strings.Cut(rest, "] Critical write error: ")
	if !isStore || !failed {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streamWriteErrs[stream] = cause
}

func (l *serverLog) Fatalf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	l.mu.Lock()
	if l.firstFatal == nil {
		l.firstFatal = errors.New(text)
	}
	l.mu.Unlock()
	l.logger.Error(text)
}

// publishDeniedLine ends the format with which nats-server 2.15.3 logs a denied message's subject.
const publishDeniedLine = " - Publish Violation - Subject %q"

func (l *serverLog) Errorf(format string, args ...any) {
	if strings.HasSuffix(format, publishDeniedLine) && len(args) == 1 {
		l.onPublishDenied(fmt.Sprintf("%s", args[0]))
	}
	l.gate.onError(fmt.Sprintf(format, args...))
	l.log(slog.LevelError, format, args)
}

func (l *serverLog) Warnf(format string, args ...any) {
	l.log(slog.LevelWarn, format, args)
}

// jetStreamStopLine begins every shutdown of JetStream in nats-server 2.15.4, which holds no lock then.
const jetStreamStopLine = "Initiating JetStream Shutdown..."

func (l *serverLog) Noticef(format string, args ...any) {
	if format == jetStreamStopLine {
		l.onJetStreamStop()
	}
	l.load.onNotice(format)
	l.gate.onNotice(format)
	l.log(slog.LevelDebug, format, args)
}

func (l *serverLog) Debugf(format string, args ...any) {
	l.log(slog.LevelDebug, format, args)
}

// Tracef logs nothing, because traces contain client data, including tokens.
func (l *serverLog) Tracef(format string, args ...any) { l.gate.onTrace(format, args) }

func (l *serverLog) log(level slog.Level, format string, args []any) {
	level, text := sanitizeLine(level, fmt.Sprintf(format, args...))
	l.recordWriteError(text)
	if level >= slog.LevelWarn {
		l.load.onWarning(text)
	}
	countsAsError := level >= slog.LevelError || (level >= slog.LevelWarn && l.load.err() != nil)
	if countsAsError {
		pause.Wake(l.errorLogged)
	}
	l.logger.Log(loglimit.Context(classifyLine(format, text)), level, text)
}

// classifyLine returns the kind and source address by which a log line is rate-limited. The
// server embeds a connection's address, ID and name in its format strings (nats-server 2.15.3,
// String and format in client.go), so all such lines share one kind. Other format strings are
// constant and serve as the kind.
func classifyLine(format, text string) (kind string, from netip.Addr) {
	prefix, _, found := strings.Cut(text, " - ")
	if !found {
		return format, netip.Addr{}
	}
	if ap, err := netip.ParseAddrPort(prefix); err == nil {
		return kindConnection, ap.Addr()
	}
	if strings.Contains(text, "id:") { // cid, rid, gid or lid without an address: an in-process connection
		return kindConnection, netip.Addr{}
	}
	return format, netip.Addr{}
}

const kindConnection = "NATS server connection"

// sanitizeLine adjusts the level of a server log line and removes client data from it. It
// matches the texts of nats-server 2.15.3.
//
//   - The two lines of a denied login are routine and already audited, so they are lowered to
//     Debug.
//   - The error that retryLogin provokes is replaced with its meaning.
//   - A denied inbox on the native WebSocket listener gets the remedy, which the client is not told.
//   - Other errors caused by a single client are capped at Warn.
//   - A connection that is closed as a slow consumer has lost messages, so that is raised to Warn.
//   - The input quoted by a parser error is removed, because it may contain a token.
func sanitizeLine(level slog.Level, text string) (slog.Level, string) {
	text, _, _ = strings.Cut(text, ": proto=")
	if client, _, isRetried := strings.Cut(text, retriedLoginLine); isRetried {
		return slog.LevelInfo, client + " - cannot decide the login at the moment; the client should try again"
	}
	if strings.Contains(text, " - wid:") && strings.Contains(text, `Subscription Violation - Subject "_INBOX`) {
		text += ": the inbox prefix must be _INBOX_user.<user>, or _INBOX_user.<user>.<SHA-256 of the token> if tokens give access"
	}
	isClient := strings.Contains(text, " - cid:")
	switch {
	case isClient && strings.Contains(text, " - authentication error"), strings.HasPrefix(text, "Auth callout "):
		level = min(level, slog.LevelDebug)
	case strings.Contains(text, " - Slow Consumer Detected"):
		level = slog.LevelWarn
	case isClient:
		level = min(level, slog.LevelWarn)
	}
	return level, text
}
