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

// serverLog hands the server's lines to slog and keeps the first fatal one: the
// server says so and returns, where its own program would exit. An error that is not
// one client's may be of a stream: who watches the streams is told.
type serverLog struct {
	logger      *slog.Logger
	errorLogged chan<- struct{}
	load        *loadWatch

	mu              sync.Mutex // guards what follows
	firstFatal      error
	streamWriteErrs map[string]string // streams that store nothing any more, and what their stores have said
	lastWriteErr    string            // what a store has said last, or what the servers agree on by
}

func newServerLog(logger *slog.Logger, errorLogged chan<- struct{}, load *loadWatch) *serverLog {
	return &serverLog{logger: logger.With("from", "nats-server"), errorLogged: errorLogged, load: load, streamWriteErrs: map[string]string{}}
}

// fatal returns the first line that would have ended nats-server's own program.
func (l *serverLog) fatal() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.firstFatal
}

// writeError is what the stream's store has said when it failed to write, "" if it has
// not. That stays until the next server, and the stream's health shows it only when
// something is to be stored again (nats-server 2.15.3, setWriteErr of filestore.go).
func (l *serverLog) writeError(stream string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.streamWriteErrs[stream]
}

// lastWriteError is what has failed last of all writes; in a cluster one of them ends
// JetStream on this server.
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

func (l *serverLog) Errorf(format string, args ...any) {
	l.log(slog.LevelError, format, args)
}

func (l *serverLog) Warnf(format string, args ...any) {
	l.log(slog.LevelWarn, format, args)
}

func (l *serverLog) Noticef(format string, args ...any) {
	l.load.onNotice(format)
	l.log(slog.LevelDebug, format, args)
}

func (l *serverLog) Debugf(format string, args ...any) {
	l.log(slog.LevelDebug, format, args)
}

// Tracef drops the line: a trace shows what clients send, tokens among it.
func (l *serverLog) Tracef(string, ...any) {}

func (l *serverLog) log(level slog.Level, format string, args []any) {
	level, text := sanitizeLine(level, fmt.Sprintf(format, args...))
	l.recordWriteError(text)
	if level >= slog.LevelWarn {
		l.load.onWarning(text)
	}
	if level >= slog.LevelError || level >= slog.LevelWarn && l.load.err() != nil {
		pause.Wake(l.errorLogged)
	}
	l.logger.Log(loglimit.Context(classifyLine(format, text)), level, text)
}

// likeOf tells noise which lines are like this one, and whose it is. The server puts
// a connection's address, number and name into its formats (client.go of nats-server
// 2.15.3, String and format): those lines are all of a kind. Other formats are
// constant.
func classifyLine(format, text string) (kind string, from netip.Addr) {
	prefix, _, found := strings.Cut(text, " - ")
	if !found {
		return format, netip.Addr{}
	}
	if ap, err := netip.ParseAddrPort(prefix); err == nil {
		return kindConnection, ap.Addr()
	}
	if strings.Contains(text, "id:") { // cid, rid, gid, lid: it came by a pipe
		return kindConnection, netip.Addr{}
	}
	return format, netip.Addr{}
}

const kindConnection = "NATS server connection"

// tame gives a line of the server the weight that it has here, and takes out what a
// client sent. The texts are those of nats-server 2.15.3.
//
//   - A denied login makes two lines. It is everyday, and the audit has it: Debug.
//   - Other faults of one client are its own: at most Warn.
//   - A parser error quotes the bytes that it stumbled over, which may be a token.
func sanitizeLine(level slog.Level, text string) (slog.Level, string) {
	text, _, _ = strings.Cut(text, ": proto=")
	isClient := strings.Contains(text, " - cid:")
	switch {
	case isClient && strings.Contains(text, " - authentication error"), strings.HasPrefix(text, "Auth callout "):
		level = min(level, slog.LevelDebug)
	case isClient:
		level = min(level, slog.LevelWarn)
	}
	return level, text
}
