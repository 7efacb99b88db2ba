// Package writeback shortens the pauses of a busy stream. nats-server 2.15.2 holds the lock of
// a message block while it syncs it, so nothing is stored until a whole sync_interval of data is
// on disk. This package asks the kernel to start writing that data earlier, which leaves little
// for the sync. It only hints: durability and errors remain the server's business.
package writeback

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// minBytes is the smallest amount of new data that gets a hint.
	minBytes = 256 << 10
	// The stream is checked every busyInterval until it has needed no hint for idleInterval.
	busyInterval = 50 * time.Millisecond
	idleInterval = time.Second
)

// Run follows the stream in the directory until ctx ends. The directory need not exist. On
// systems other than Linux, Run returns at once.
func Run(ctx context.Context, streamDir string) {
	if !supported {
		return
	}
	f := follower{dir: filepath.Join(streamDir, "msgs"), hint: startWriting}
	var hinted time.Time
	for wait := idleInterval; pause.For(ctx.Done(), wait); {
		if f.step() {
			hinted, wait = time.Now(), busyInterval
		} else if time.Since(hinted) > idleInterval {
			wait = idleInterval
		}
	}
}

// follower follows the newest of the blocks 1.blk, 2.blk and so on.
type follower struct {
	dir  string
	hint func(path string, offset, bytes int64)

	block       int   // 0 if not known
	hintedBytes int64 // offset up to which the block needs no hint
}

// step issues hints for newly appended data, and reports whether it issued any.
func (f *follower) step() (hinted bool) {
	size, exists := f.size(f.block)
	if !exists || size < f.hintedBytes { // purged, compacted, restored or not known yet
		f.block = f.newest()
		f.hintedBytes, _ = f.size(f.block)
		return false
	}
	for {
		nextSize, full := f.size(f.block + 1)
		if !full {
			break
		}
		f.hint(f.path(f.block), f.hintedBytes, 0)
		f.block, f.hintedBytes, size, hinted = f.block+1, 0, nextSize, true
	}
	// Skip the last page, because an append may have to wait for a page that is being written.
	if end := size - size%int64(os.Getpagesize()); end-f.hintedBytes >= minBytes {
		f.hint(f.path(f.block), f.hintedBytes, end-f.hintedBytes)
		f.hintedBytes, hinted = end, true
	}
	return hinted
}

func (f *follower) path(block int) string { return filepath.Join(f.dir, strconv.Itoa(block)+".blk") }

func (f *follower) size(block int) (bytes int64, exists bool) {
	info, err := os.Stat(f.path(block))
	if err != nil {
		return 0, false
	}
	return info.Size(), true
}

func (f *follower) newest() (block int) {
	entries, _ := os.ReadDir(f.dir) // tried again at the next step
	for _, entry := range entries {
		if number, ok := strings.CutSuffix(entry.Name(), ".blk"); ok {
			n, _ := strconv.Atoi(number)
			block = max(block, n)
		}
	}
	return block
}
