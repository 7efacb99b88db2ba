package kv

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/store/kvcache"
)

// Import creates missing conversations and replaces the title, owner, members and categories
// of existing ones. An existing Created is kept unless the import sets one. Writes are pipelined,
// and the later of two entries with the same id wins. Import returns one outcome per entry, in
// order, once the cache reflects all writes.
func (d *Directory) Import(ctx context.Context, list []directory.Conversation) []directory.Outcome {
	outcomes := make([]directory.Outcome, len(list))
	keys := make([]string, len(list))
	for i, c := range list {
		keys[i] = string(c.ID)
	}
	errs := d.bucket.EditMany(ctx, keys, func(i int, e *entry) (action decision, err error) {
		action, outcomes[i].Result, err = importDecision(list[i], e)
		return action, err
	})
	for i, err := range errs {
		if err != nil {
			outcomes[i] = directory.Outcome{Err: translateError(list[i].ID, err)}
		}
	}
	return outcomes
}

// importDecision decides how to import c, given the existing entry.
func importDecision(c directory.Conversation, e *entry) (decision, directory.Result, error) {
	if err := c.ValidateChange(e.Value); err != nil {
		return decision{}, directory.Failed, err
	}
	if err := checkNotCorrupt(c.ID, e); err != nil {
		return decision{}, directory.Failed, err
	}
	if e.State != kvcache.Live {
		return decision{Write: true, Next: withCreatedTime(c), SkipSync: true}, directory.Created, nil
	}
	if c.Created.IsZero() {
		c.Created = e.Value.Created
	}
	c = c.Normalized()
	if c.Equal(e.Value) && c.Created.Equal(e.Value.Created) {
		return decision{Next: c}, directory.Unchanged, nil
	}
	return decision{Write: true, Next: c}, directory.Updated, nil
}
