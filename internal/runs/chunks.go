package runs

import (
	"context"
	"encoding/json"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

var errTextChanged = status.ErrUnavailable.Withf("the run's text was replaced while it was read: get the run again, without the cursor")

// chunks visits the chunks of one generation after a sequence of RUNS. It skips those that are
// unreadable, and then returns status.ErrInternal.
func (o *owner) chunks(ctx context.Context, r *run, generation string, after uint64, f func(seq uint64, c chunk, size int) bool) error {
	var corruptErr error
	err := scan(ctx, o.deps.State, streamRuns, r.textSubject(generation), after, func(seq uint64, _ nats.Header, data []byte) bool {
		c, ok := o.decodeChunk(r, seq, data)
		if !ok {
			corruptErr = status.ErrInternal
		}
		return f(seq, c, len(data))
	})
	if err != nil {
		return err
	}
	return corruptErr
}

// decodeChunk returns an empty chunk for one that is unreadable.
func (o *owner) decodeChunk(r *run, seq uint64, data []byte) (c chunk, ok bool) {
	if err := json.Unmarshal(data, &c); err != nil {
		o.deps.Logger.Error("a run's stored text is unreadable", "conversation", string(r.c), "run", r.id, "sequence", seq)
		return chunk{}, false
	}
	return c, true
}

// replaces reports whether the chunk's text replaces the part's earlier text.
func (c chunk) replaces(part string) bool { return c.Length != 0 && c.Starts[part] == c.Length }

// whyMissing returns the error for chunks that were purged while they were read.
func (o *owner) whyMissing(r *run) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if current := r.entry.run; !r.deleted && !r.evicted && (r.generation != "" || current != nil && current.generation != "") {
		return errTextChanged
	}
	return runNotFoundError(r.id)
}
