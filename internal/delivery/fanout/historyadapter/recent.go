package historyadapter

import (
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
)

// Cache implements history.Cache with the fan-out's replay cache.
type Cache struct{ Fanout *fanout.Fanout }

// After implements history.Cache.
func (c Cache) After(subject string, pos streampos.Position, newest map[string]uint64) ([]history.Message, bool) {
	stored, ok := c.Fanout.Recall(subject, pos, newest)
	all := make([]history.Message, len(stored))
	for i, st := range stored {
		all[i] = history.Message(st)
	}
	return all, ok
}

// Backward implements history.Cache.
func (c Cache) Backward(subject, epoch string, newest map[string]uint64, visit func(history.Message) bool) bool {
	return c.Fanout.RecallBackward(subject, epoch, newest, func(st fanout.StoredStatus) bool { return visit(history.Message(st)) })
}

// Add implements history.Cache.
func (c Cache) Add(subject string, s history.Span) {
	c.Fanout.Remember(subject, recovery.Span{Epoch: s.Epoch, After: s.After, UpTo: s.UpTo, Messages: toStoredStatuses(s.Messages), IsAll: s.IsAll})
}
