package watchdog

import (
	"errors"
	"slices"
)

var errReplacing = errors.New("it is being restored from a backup")

// SetReplacing marks a stream as being replaced by a restore; "" clears the mark. The stream
// cannot accept writes during that time, but it comes back whether or not the restore succeeds,
// so a server restart would not help.
func (w *Watchdog) SetReplacing(stream string) { w.replacing.Store(&stream) }

// ReplacingErr returns an error while the stream is being replaced.
func (w *Watchdog) ReplacingErr(stream string) error {
	if w.isReplacing(stream) {
		return errReplacing
	}
	return nil
}

func (w *Watchdog) isReplacing(stream string) bool {
	current := w.replacing.Load()
	return current != nil && *current == stream
}

// inspect returns the engine's faults, except for a stream that is being replaced.
func (w *Watchdog) inspect() []Fault {
	return slices.DeleteFunc(w.engine.Inspect(), func(f Fault) bool { return w.isReplacing(f.Stream) })
}
