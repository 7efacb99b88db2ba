package kv

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/store/kvcache"
)

// concurrentPurges is how many deleted ids an import prepares for reuse at a time.
const concurrentPurges = 16

// Import creates missing conversations and replaces the title, owner, members and categories
// of existing ones. An existing Created is kept unless the import sets one. Writes are pipelined,
// and the later of two entries with the same id wins. Import returns one outcome per entry, in
// order, once the cache reflects all writes.
func (d *Directory) Import(ctx context.Context, list []directory.Conversation) []directory.Outcome {
	outcomes := make([]directory.Outcome, len(list))
	reuses := make([]reuse, len(list))
	replaced := make([]*entry, len(list))
	todo := make([]int, len(list))
	for i := range todo {
		todo[i] = i
	}
	for len(todo) > 0 {
		keys := make([]string, len(todo))
		for n, i := range todo {
			keys[n] = string(list[i].ID)
		}
		errs := d.bucket.EditMany(ctx, keys, func(n int, e *entry) (action decision, err error) {
			i := todo[n]
			replaced[i] = e
			action, outcomes[i].Result, err = importDecision(list[i], e)
			return action, cmp.Or(err, d.checkReuse(&reuses[i], e))
		})
		var reused []int
		var purges errgroup.Group
		purges.SetLimit(concurrentPurges)
		for n, i := range todo {
			if errs[n] == errNotPurged {
				reused = append(reused, i)
				purges.Go(func() error {
					outcomes[i] = directory.Outcome{Err: d.prepareReuse(ctx, list[i].ID, &reuses[i])}
					return nil
				})
			} else if errs[n] != nil {
				outcomes[i] = directory.Outcome{Err: translateError(list[i].ID, errs[n])}
			}
		}
		_ = purges.Wait() // the errors are in outcomes
		todo = slices.DeleteFunc(reused, func(i int) bool { return outcomes[i].Err != nil })
	}
	d.recordImported(ctx, list, replaced, outcomes)
	return outcomes
}

// recordImported records what the updates have removed. If that fails, so do those updates.
func (d *Directory) recordImported(ctx context.Context, list []directory.Conversation, replaced []*entry, outcomes []directory.Outcome) {
	all := Removals{}
	var removing []int
	for i, outcome := range outcomes {
		if outcome.Result != directory.Updated {
			continue
		}
		if removals := RemovalsBetween(replaced[i].Value, list[i], replaced[i].Generation, time.Now()); len(removals) > 0 {
			maps.Copy(all, removals)
			removing = append(removing, i)
		}
	}
	if err := d.record(ctx, all); err != nil {
		for _, i := range removing {
			outcomes[i] = directory.Outcome{Err: err}
		}
	}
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
		return decision{Write: true, Next: withCreatedTime(c), KeepsAccess: true}, directory.Created, nil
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
