package durable

import (
	"io/fs"
	"path/filepath"
	"sync"
	"time"
)

// WritebackAge is the age by which the operating system has certainly flushed a file. Linux
// does so after 30 s.
const WritebackAge = 10 * time.Minute

// Tail syncs what was appended to a stream. nats-server appends to the block with the highest number, so
// the cost does not depend on the stream's size. The zero value is ready, and safe for concurrent use.
type Tail struct {
	mu       sync.Mutex
	dir      *blockDir  // nil before the first sync and after an error
	settled  *openBlock // the last block, once its name and its key are on disk
	isClosed bool
}

// Sync returns when the messages that were written to the stream's directory before the call are on disk.
func (t *Tail) Sync(streamDir string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isClosed {
		return fs.ErrClosed
	}
	err := t.syncLocked(streamDir)
	if err != nil {
		t.forgetLocked()
	}
	return err
}

// Close releases the Tail's descriptors. Sync then fails.
func (t *Tail) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetLocked()
	t.isClosed = true
}

func (t *Tail) forgetLocked() {
	if t.dir != nil {
		t.dir.close()
	}
	t.dir = nil
	t.unsettleLocked()
}

func (t *Tail) unsettleLocked() {
	if t.settled != nil {
		t.settled.close()
	}
	t.settled = nil
}

func (t *Tail) syncLocked(streamDir string) error {
	if t.dir == nil {
		return t.syncWholeLocked(streamDir)
	}
	previous := t.dir.last
	added, ok := t.dir.advance()
	switch {
	case !ok:
		return t.syncWholeLocked(streamDir)
	case len(added) > 0:
		return t.settleLocked(append(added, previous))
	}
	if t.settled == nil || !t.settled.isCurrent() {
		return t.settleLocked([]int{previous})
	}
	return t.settled.sync()
}

// syncWholeLocked begins with a stream that is new to the Tail, or was re-created, restored or purged.
func (t *Tail) syncWholeLocked(streamDir string) (err error) {
	t.forgetLocked()
	if t.dir, err = openBlockDir(filepath.Join(streamDir, blocksDir)); err != nil {
		return err
	}
	files := Files{Since: time.Now().Add(-WritebackAge)}
	return files.Sync(streamDir)
}

// settleLocked syncs blocks that are new or were rewritten, with their names and their keys.
func (t *Tail) settleLocked(blocks []int) error {
	t.unsettleLocked()
	t.settled = openWrittenBlock(t.dir.file(t.dir.last, blockSuffix))
	paths := map[string]bool{t.dir.path: true}
	for _, block := range blocks {
		paths[t.dir.file(block, blockSuffix)] = true
		paths[t.dir.file(block, keySuffix)] = true
	}
	return syncAll(paths)
}
