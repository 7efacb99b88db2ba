package historyadapter

import (
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
)

// Recent returns a history.RecentFunc that serves history requests from the fan-out's replay cache
// where possible.
func Recent(f *fanout.Fanout) history.RecentFunc {
	return func(subject string, pos streampos.Position, newest map[string]uint64) ([]history.Message, bool) {
		stored, ok := f.Recall(subject, pos, newest)
		all := make([]history.Message, len(stored))
		for i, st := range stored {
			all[i] = history.Message(st)
		}
		return all, ok
	}
}
