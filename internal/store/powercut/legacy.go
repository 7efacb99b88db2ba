package powercut

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

// Releases that write no marker leave other evidence. It can prove a loss, but cannot rule one
// out.

const (
	// leftoverFile is the renamed endpoints file, in the data directory, of a server that was
	// running when the machine stopped.
	leftoverFile = ".endpoints.before-boot"
	// writeDelay is the longest expected delay between nats-server's timestamp for a write and
	// the write itself.
	writeDelay = 500 * time.Millisecond
	// tombstoneBytes is the size of the record that nats-server appends for a deletion.
	tombstoneBytes = 30
)

// RemoveEndpoints removes the endpoints file that a server leaves when it does not stop cleanly.
// One from before the machine booted is set aside for the Guard.
func RemoveEndpoints(path string) {
	if at := modTime(path); !at.IsZero() && at.Before(bootTime()) {
		_ = datadir.Rename(path, filepath.Join(filepath.Dir(path), leftoverFile))
	}
	_ = os.Remove(path)
}

// modTime returns a file's modification time, or the zero time if it does not exist.
func modTime(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// blockTimes holds modification times from a stream's directory. The zero value means no
// evidence.
type blockTimes struct {
	lastBlock time.Time
	consumers time.Time // a directory created with the stream; it is newer in a copy
}

// readBlockTimes returns evidence only if the last write to the stream appended a status, and no
// clean stop followed, which writes the index.
func readBlockTimes(streamDir string) blockTimes {
	entries, _ := os.ReadDir(filepath.Join(streamDir, "msgs"))
	last := 0
	for _, entry := range entries {
		var n int
		if _, err := fmt.Sscanf(entry.Name(), "%d.blk", &n); err == nil {
			last = max(last, n)
		}
	}
	modTimeOf := func(name string) time.Time { return modTime(filepath.Join(streamDir, name)) }
	block := fmt.Sprintf("msgs/%d.blk", last)
	at := modTimeOf(block)
	encrypted := !modTimeOf("meta.key").IsZero()
	if encrypted || !at.After(modTimeOf("msgs/index.db")) || at.Sub(modTimeOf("meta.inf")) < writeDelay {
		return blockTimes{}
	}
	data, err := os.ReadFile(filepath.Join(streamDir, block))
	if err != nil || endsWithTombstone(data) {
		return blockTimes{}
	}
	return blockTimes{at, modTimeOf("obs")}
}

func endsWithTombstone(block []byte) bool {
	return len(block) >= tombstoneBytes && binary.LittleEndian.Uint32(block[len(block)-tombstoneBytes:]) == tombstoneBytes
}

// isAheadOf reports whether the last block was modified after the last status that it still
// contains.
func (b blockTimes) isAheadOf(s State) bool {
	known := !s.LastTime.IsZero() || s.Last == 0
	return known && b.consumers.Sub(s.Created).Abs() < writeDelay && b.lastBlock.Sub(s.LastTime) > writeDelay
}
