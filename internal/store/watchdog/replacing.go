package watchdog

import (
	"errors"
	"slices"
)

var errReplacing = errors.New("it is being restored from a backup")

// Replacing says in which stream's place another one is put just now; "" ends that. Nothing
// can be stored in it meanwhile, but it is there again in a moment, whatever comes of it: no
// new server would mend that.
func (w *Watch) Replacing(stream string) { w.replacing.Store(&stream) }

// Replaced is an error while another one is put in the stream's place.
func (w *Watch) Replaced(stream string) error {
	if w.isReplacing(stream) {
		return errReplacing
	}
	return nil
}

func (w *Watch) isReplacing(stream string) bool {
	now := w.replacing.Load()
	return now != nil && *now == stream
}

// inspect leaves out the stream that is replaced.
func (w *Watch) inspect() []Fault {
	return slices.DeleteFunc(w.engine.Inspect(), func(f Fault) bool { return w.isReplacing(f.Stream) })
}
