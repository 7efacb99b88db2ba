package broadcaster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/protocol/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	logPart = "log"
	// logHeadBytes leaves most of the server's default limit, 4 MB, to the run's other parts.
	logHeadBytes = 1 << 20
	logTailBytes = maxDeltaBytes

	logCutNotice = "[… the log is cut here]\n"
	logGapNotice = "[… output may be missing here]\n"
)

// LogHandler returns a handler that writes records to the run's part "log", in the format of
// slog.TextHandler. Everyone who may see the conversation can read them. opts may be nil. To keep
// your own log too, combine the handlers with slog.NewMultiHandler.
//
// Logging neither waits nor fails the run. Beyond 1 MiB, or if the server cannot take them, lines
// are left out, and the part says where. End and Detach then add the last lines. Records after
// those calls are dropped. The log shares the server's limit runs.text with the other parts.
func (r *Run) LogHandler(opts *slog.HandlerOptions) slog.Handler {
	return slog.NewTextHandler(r.log, opts)
}

// runLog sends the beginning of the log as it is written, and keeps the end of the rest.
type runLog struct {
	*reporter
	run *Run

	// Only the sender uses these.
	unmeasured bool   // earlier workers may have written to the part
	inLine     bool   // the part does not end with a line feed
	notice     string // to be sent before more text
	showsCut   bool
	unsettled  *status.Message // the last delta, if it has had only temporary errors

	mu       sync.Mutex // guards the fields below
	pending  []byte
	room     int // of the beginning, including pending
	isCut    bool
	tail     []byte // the end of the text after the cut
	cutBytes int    // the length of that text
	finished bool
}

func newRunLog(ctx context.Context, r *Run, opts RunOptions) *runLog {
	l := &runLog{run: r, room: logHeadBytes, unmeasured: r.resumed || r.attempt == 0}
	l.reporter = newReporter(ctx, cmp.Or(opts.FlushInterval, defaultFlushInterval), l.sendPending)
	return l
}

// Write takes one record.
func (l *runLog) Write(record []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.finished {
		return len(record), nil
	}
	l.isCut = l.isCut || len(l.pending)+len(record) > l.room
	if l.isCut {
		l.cutBytes += len(record)
		l.tail = append(l.tail, record[max(len(record)-logTailBytes, 0):]...)
		if len(l.tail) > 2*logTailBytes {
			l.tail = slices.Clone(l.tail[len(l.tail)-logTailBytes:])
		}
	} else {
		l.pending = append(l.pending, record...)
	}
	l.changed()
	return len(record), nil
}

// next returns the next delta, which stays pending. It ends with a line, if one fits.
func (l *runLog) next() (delta []byte, isCut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	end := min(len(l.pending), maxDeltaBytes)
	if lineEnd := bytes.LastIndexByte(l.pending[:end], '\n'); lineEnd >= 0 {
		end = lineEnd + 1
	}
	for end > utf8.UTFMax && end < len(l.pending) && !utf8.RuneStart(l.pending[end]) {
		end--
	}
	if end > l.room {
		l.cutPending()
		end = 0
	}
	return l.pending[:end], l.isCut
}

// cutPending moves the cut to before the pending text. l.mu must be held.
func (l *runLog) cutPending() {
	if len(l.tail) == l.cutBytes {
		l.tail = slices.Concat(l.pending[max(len(l.pending)-logTailBytes, 0):], l.tail)
	}
	l.isCut, l.cutBytes, l.pending = true, l.cutBytes+len(l.pending), nil
}

func (l *runLog) change(do func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	do()
}

func (l *runLog) sendPending(ctx context.Context) {
	if l.unmeasured {
		state, _ := l.run.p.GetRun(ctx, l.run.c, l.run.id) // the server's limit still applies
		l.unmeasured = false
		l.change(func() { l.room -= len(state.Parts[logPart]) })
	}
	// Text that arrives meanwhile waits for the next call, so that a flush ends.
	var due int
	l.change(func() { due = len(l.pending) })
	for ctx.Err() == nil {
		delta, isCut := l.next()
		if len(delta) == 0 && isCut && !l.showsCut {
			l.showsCut = true
			_ = l.append(ctx, logCutNotice, nil) // finish adds another notice
		}
		if len(delta) == 0 || due <= 0 {
			return
		}
		err := l.append(ctx, l.notice, delta)
		if errors.Is(err, status.ErrRunLimit) {
			l.change(l.cutPending)
			continue
		}
		l.notice, due = "", due-len(delta)
		if err != nil {
			l.notice = logGapNotice
		}
		l.change(func() { l.pending, l.room = l.pending[len(delta):], l.room-len(delta) })
	}
}

// append stores a notice, on a line of its own, and then text.
func (l *runLog) append(ctx context.Context, notice string, text []byte) error {
	if l.unsettled != nil { // over NATS, the server would not let the run complete without it
		err := l.store(ctx, *l.unsettled)
		if l.unsettled != nil {
			return err
		}
	}
	if notice != "" && l.inLine {
		notice = "\n" + notice
	}
	return l.store(ctx, status.Message{ID: nuid.Next(), Category: l.run.category, Text: notice + string(bytes.ToValidUTF8(text, []byte("?")))})
}

func (l *runLog) store(ctx context.Context, m status.Message) error {
	_, err := l.run.publish(ctx, apiclient.Status{Message: m, Append: logPart})
	l.unsettled = nil
	switch {
	case err == nil:
		l.inLine = m.Text[len(m.Text)-1] != '\n'
	case apiclient.Temporary(err), errors.Is(err, context.Canceled):
		l.unsettled = &m
	}
	return err
}

// finish stores as much of the log's end as the server takes. The reporter must be closed.
func (l *runLog) finish(ctx context.Context) {
	var tail []byte
	var cutBytes int
	var wasFinished bool
	l.change(func() {
		l.cutPending()
		tail, cutBytes, wasFinished, l.finished = l.tail, l.cutBytes, l.finished, true
	})
	if wasFinished || cutBytes == 0 && l.notice == "" {
		return
	}
	var err error
	for size := logTailBytes - 2*len(logGapNotice); ; size = len(tail) / 2 {
		tail = lastLines(tail, size, len(tail) == cutBytes)
		notice := l.notice
		if omitted := cutBytes - len(tail); omitted > 0 {
			notice += fmt.Sprintf("[… %d bytes of output omitted]\n", omitted)
		}
		err = l.append(ctx, notice, tail)
		if !errors.Is(err, status.ErrRunLimit) || len(tail) == 0 {
			break
		}
	}
	if errors.Is(err, status.ErrRunLimit) { // not even the notice fits
		m := status.Message{Category: "info", Text: "The log is incomplete, because the run has reached its limit of text."}
		_, err = l.run.publish(ctx, apiclient.Status{Message: m})
	}
	if err != nil && l.run.lifetimeCtx.Err() == nil {
		slog.Warn("the log of a run is incomplete", "conversation", l.run.c, "run", l.run.id, "error", err)
	}
}

// lastLines returns at most size bytes of text. They begin with a line, or else with a character.
// isWhole says that text itself does.
func lastLines(text []byte, size int, isWhole bool) []byte {
	if isWhole && len(text) <= size {
		return text
	}
	text = text[max(len(text)-size, 0):]
	if _, rest, _ := bytes.Cut(text, []byte("\n")); len(rest) > 0 {
		return rest
	}
	for len(text) > 0 && !utf8.RuneStart(text[0]) {
		text = text[1:]
	}
	return text
}
