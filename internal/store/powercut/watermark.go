package powercut

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io/fs"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"unsafe"
)

const (
	watermarkFile  = "running.seq"
	watermarkBytes = 16
)

// position is the content of the watermark file.
type position struct{ epochHash, sequence uint64 }

func hashEpoch(epoch string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(epoch))
	return h.Sum64()
}

// isAheadOf reports whether the stream ends before the position, in the same epoch.
func (p position) isAheadOf(s State) bool {
	return p.epochHash == hashEpoch(s.epoch()) && p.sequence > s.Last
}

// readWatermark returns the zero position if the file or its content is missing.
func readWatermark(path string) (position, error) {
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return position{}, err
	}
	if len(data) < watermarkBytes {
		return position{}, nil
	}
	return position{binary.NativeEndian.Uint64(data), binary.NativeEndian.Uint64(data[8:])}, nil
}

// watermark keeps the highest known sequence in a memory-mapped file, where an update needs no
// system call and survives a kill. If the file cannot be mapped, it keeps its initial content.
type watermark struct {
	mu     sync.Mutex // guards the fields below
	at     position
	mapped []byte
}

// open writes the current position to the file and maps it.
func (w *watermark) open(path string) error {
	w.close()
	w.mu.Lock()
	defer w.mu.Unlock()
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := binary.Write(file, binary.NativeEndian, [2]uint64{w.at.epochHash, w.at.sequence}); err != nil {
		return err
	}
	w.mapped = mapFile(file, watermarkBytes)
	return nil
}

func (w *watermark) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mapped != nil {
		unmapFile(w.mapped)
		w.mapped = nil
	}
}

func (w *watermark) position() position {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.at
}

// raise records a sequence of the current epoch.
func (w *watermark) raise(sequence uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if sequence > w.at.sequence {
		w.storeLocked(position{w.at.epochHash, sequence})
	}
}

// advanceTo records the stream's last sequence, and starts over in a new epoch.
func (w *watermark) advanceTo(s State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if epoch := hashEpoch(s.epoch()); epoch != w.at.epochHash || s.Last > w.at.sequence {
		w.storeLocked(position{epoch, s.Last})
	}
}

func (w *watermark) storeLocked(p position) {
	w.at = p
	if w.mapped == nil {
		return
	}
	// Writing to the mapping faults if the file was truncated or its disk has failed. That must
	// not crash the process.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			unmapFile(w.mapped)
			w.mapped = nil
		}
	}()
	// With this store order, a kill never leaves an old sequence under a new epoch.
	words := (*[2]atomic.Uint64)(unsafe.Pointer(&w.mapped[0]))
	words[1].Store(p.sequence)
	words[0].Store(p.epochHash)
}
