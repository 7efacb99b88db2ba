package watchdog

import (
	"errors"
	"slices"
)

var errReplacing = errors.New("it is being restored from a backup")

// Replacing says in which stream's place another one is put just now; "" ends that. Nothing
// can be stored in it meanwhile, but it is there again in a moment, whatever comes of it: no
// new server would mend that.
func (w *Watchdog) SetReplacing(stream string) { w.replacing.Store(&stream) }

// Replaced is an error while another one is put in the stream's place.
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

// inspect leaves out the stream that is replaced.
func (w *Watchdog) inspect() []Fault {
	return slices.DeleteFunc(w.engine.Inspect(), func(f Fault) bool { return w.isReplacing(f.Stream) })
}
