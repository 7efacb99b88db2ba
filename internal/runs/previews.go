package runs

import (
	"errors"

	"github.com/statuswire/statuswire/internal/platform/memory"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxPreviewBytes is the most storage of a text that is read whole for its preview.
	maxPreviewBytes = 2 * text.ChunkBytes
	// minEndBytes is the size of a chunk that fills a preview, even with an id for each word.
	minEndBytes = 4 << 10
)

// previewLoader finds the previews that the records of releases 0.3 and 0.4 lack. It reads one run
// at a time in the background, because the feeds of a node share their requests for summaries.
type previewLoader struct {
	*term
	table   *table
	storage *storage

	// Guarded by table.mu.
	wanted map[*catalog.Entry]struct{} // nil unless work is running
}

// requestLocked schedules the runs.
func (l *previewLoader) requestLocked(entries []*catalog.Entry) {
	if l.wanted == nil {
		l.wanted = map[*catalog.Entry]struct{}{}
		go l.work() // exits when the term ends, at the latest
	}
	for _, e := range entries {
		l.wanted[e] = struct{}{}
	}
}

func (l *previewLoader) work() {
	for e := l.next(); e != nil; e = l.next() {
		var preview text.Preview
		var err error
		memory.Contain(func() { preview, err = l.read(e) })
		l.table.mu.Lock()
		delete(l.wanted, e)
		switch {
		case errors.Is(err, status.ErrRunNotFound): // it has just expired
		case e.Preview == nil:
			l.table.noteChangeLocked(e.Conversation)
			if err == nil { // after an error, the feeds ask again
				e.Preview = &preview
			}
		}
		l.table.mu.Unlock()
	}
}

// next returns any wanted run, so that a feed with many runs does not come before all others. After nil,
// work must exit.
func (l *previewLoader) next() *catalog.Entry {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	for e := range l.wanted {
		if l.ctx.Err() == nil {
			return e
		}
	}
	l.wanted = nil
	return nil
}

func (l *previewLoader) read(e *catalog.Entry) (text.Preview, error) {
	r, err := l.table.load(l.ctx, e)
	if err != nil {
		return text.Preview{}, err
	}
	l.table.mu.Lock()
	stored := newRun(e, r.rec)
	l.table.mu.Unlock()
	if stored.rec.ChunkBytes <= maxPreviewBytes {
		err = l.storage.loadText(stored, false)
		return stored.text.Preview(stored.rec.Title), err
	}
	first, err := l.store.FirstChunk(l.ctx, stored.key(), stored.generation)
	if err != nil {
		return text.Preview{}, err
	}
	lastChunks := func(yield func(text.Chunk) bool) {
		err = l.store.LastChunks(l.ctx, stored.key(), stored.generation, minEndBytes, yield)
	}
	preview := text.PreviewOfEnds(first, lastChunks, stored.rec.Title)
	return preview, err
}
