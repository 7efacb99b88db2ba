package broadcaster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// maxDeltaBytes is small enough to fit in a status even if every byte needs a six-byte escape.
const maxDeltaBytes = 10 << 10

// maxReplacementBytes is the longest text, as JSON, that leaves room for a status's other fields.
const maxReplacementBytes = 6 * maxDeltaBytes

// Part returns the writer for the named part of the run's output. Write returns once the text
// is stored, and retries as Publish does. It buffers an incomplete rune, and replaces invalid
// UTF-8 with U+FFFD. After an error every later Write fails too, so that the text has no gap.
// Writing still works after a cancel request. For many small writes, use BufferedPart.
func (r *Run) Part(name string) io.Writer { return r.part(name) }

// Replace replaces the text of a part, in a run that was started with RunOptions.Replace. Text
// that does not fit into one status reaches viewers in several steps. Errors are as for Part.
func (r *Run) Replace(name, text string) error {
	w := r.part(name)
	w.lockAfterFlush()
	defer w.mu.Unlock()
	first := firstStatusOf(text)
	w.partialRune = nil
	if w.err == nil {
		w.err = w.send(r.lifetimeCtx, []byte(first), replacing)
	}
	_, err := w.write(r.lifetimeCtx, []byte(text[len(first):]), appending)
	return err
}

// firstStatusOf returns the text if it fits into one status, and otherwise its beginning.
func firstStatusOf(text string) string {
	if encoded, _ := strictjson.Encode(text); len(encoded) > maxReplacementBytes {
		return shorten.Text(text, maxDeltaBytes)
	}
	return text
}

func (r *Run) part(name string) *partWriter {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.parts[name] == nil {
		r.parts[name] = &partWriter{run: r, name: name}
	}
	return r.parts[name]
}

// finishParts sends the buffered text and then the part writers' incomplete runes. The error
// reports lost text.
func (r *Run) finishParts(ctx context.Context) (err error) {
	defer r.finishReports(ctx) // last, so that the log gets only the room that is left
	if err := r.buffer.Close(ctx); err != nil {
		return err
	}
	r.mu.Lock()
	writers := slices.Collect(maps.Values(r.parts))
	r.mu.Unlock()
	for _, w := range writers {
		w.mu.Lock()
		if w.err == nil && len(w.partialRune) > 0 {
			w.err = w.send(ctx, w.partialRune, appending)
			w.partialRune = nil
		}
		if w.err != nil {
			err = w.err
		}
		w.mu.Unlock()
	}
	return err
}

type deltaKind int

const (
	appending deltaKind = iota
	replacing
	merged // appending, from the buffer; nobody waits for it, so it may wait for a batch
)

type partWriter struct {
	run  *Run
	name string

	mu          sync.Mutex // guards the fields below and orders writes
	partialRune []byte     // leading bytes of an incomplete rune
	err         error
	ids         runop.DeltaIDs
}

func (w *partWriter) Write(p []byte) (int, error) {
	w.lockAfterFlush()
	defer w.mu.Unlock()
	return w.write(w.run.lifetimeCtx, p, appending)
}

// lockAfterFlush locks w once the run's buffered text is stored, so that nothing overtakes it.
func (w *partWriter) lockAfterFlush() {
	// Sending has its own time limit. Giving up earlier would set w.err and lose buffered text.
	err := w.run.buffer.Flush(context.Background())
	w.mu.Lock()
	w.err = cmp.Or(w.err, err)
}

func (w *partWriter) write(ctx context.Context, p []byte, kind deltaKind) (int, error) {
	data := p
	if len(w.partialRune) > 0 {
		data = slices.Concat(w.partialRune, p)
	}
	for w.err == nil {
		n := 0
		for n < maxDeltaBytes && utf8.FullRune(data[n:]) {
			_, size := utf8.DecodeRune(data[n:])
			n += size
		}
		if n == 0 {
			w.partialRune = slices.Clone(data)
			return len(p), nil
		}
		w.err = w.send(ctx, data[:n], kind)
		if w.err == nil {
			data = data[n:]
		} else if cause := context.Cause(ctx); cause != nil {
			w.err = fmt.Errorf("run %q: %w", w.run.id, cause)
		}
	}
	return max(0, len(p)-len(data)), w.err
}

func (w *partWriter) send(ctx context.Context, text []byte, kind deltaKind) error {
	if !status.ValidRunID(w.name) {
		return status.ErrBadRequest.Withf("part %s: use 1 to 256 bytes of text without control characters", status.Quote(w.name))
	}
	if kind == replacing && !w.run.canReplace { // the server would append the text
		return status.ErrBadRequest.Withf("run %q does not accept replacements: start it with RunOptions.Replace", w.run.id)
	}
	m := status.Message{Category: w.run.category, Text: strings.ToValidUTF8(string(text), string(utf8.RuneError))}
	delta := apiclient.Status{Message: m, Append: w.name, Replace: kind == replacing}
	if kind == merged {
		delta.MergedID = w.ids.Next()
	}
	_, err := w.run.publish(ctx, delta)
	return err
}
