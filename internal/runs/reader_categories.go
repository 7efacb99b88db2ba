package runs

import (
	"context"
	"maps"
	"slices"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// A key may read and extend a text part only if it may publish to every category of the part's
// deltas. Otherwise runs would bypass the key's category limits. The same applies to the key's links.

// cachedParts is how many ended runs keep their parts in memory, for the next page of their text.
const cachedParts = 64

// redact removes the data that the requesting service or link may not read from a reply.
func (rd *reader) redact(ctx context.Context, r *run, c call, reply *status.Run) error {
	if c.Role != RoleService && len(c.Categories) == 0 {
		return nil
	}
	denied := func(cat status.Category) bool {
		if c.Role != RoleService {
			return !slices.Contains(c.Categories, cat)
		}
		return !rd.deps.MayPublish(c.Reader, r.Conversation, "workflow", cat)
	}
	if reply.Progress != nil && denied("progress") {
		reply.Progress = nil
	}
	maps.DeleteFunc(reply.PartCategories, func(_ string, all []status.Category) bool { return slices.ContainsFunc(all, denied) })
	if len(reply.Parts) == 0 {
		return nil
	}
	all, err := rd.partsOf(ctx, r)
	if rd.table.view(r, c).Attempt != reply.Attempt { // these are the parts of another attempt
		return errTextChanged
	}
	for name := range reply.Parts {
		if all[name] == nil || slices.ContainsFunc(all[name], denied) {
			delete(reply.Parts, name)
			delete(reply.Omitted, name)
			delete(reply.PartCategories, name)
			reply.PartOrder = slices.DeleteFunc(reply.PartOrder, func(other string) bool { return other == name })
		}
	}
	return err
}

// textKey identifies the text of an ended run, which a restart can change.
type textKey struct {
	*catalog.Entry
	generation string
	rev        uint64
}

// partsOf returns the run's parts, from RUNS if it has ended. The result must not be modified.
func (rd *reader) partsOf(ctx context.Context, run *run) (text.Parts, error) {
	if err := rd.storage.textReads.Acquire(ctx, 1); err != nil { // first, so that waiting readers find the result
		return nil, err
	}
	defer rd.storage.textReads.Release(1)
	rd.table.mu.Lock()
	key := textKey{run.Entry, run.generation, run.rec.Rev}
	upTo := run.seq
	all := rd.endedParts[key]
	if !run.State.Ended() && !run.unloaded {
		all = maps.Clone(run.text.Parts)
	}
	rd.table.mu.Unlock()
	if all != nil {
		return all, nil
	}
	all = text.Parts{}
	err := rd.store.Chunks(ctx, run.key(), key.generation, 0, func(c journal.StoredChunk) bool {
		all.AddChunk(c.Chunk)
		return true
	})
	if err == nil {
		err = rd.store.FindCategories(ctx, run.key(), upTo, all)
	}
	if err != nil {
		return nil, err
	}
	rd.table.mu.Lock()
	defer rd.table.mu.Unlock()
	if rd.endedParts == nil || len(rd.endedParts) >= cachedParts {
		rd.endedParts = map[textKey]text.Parts{}
	}
	rd.endedParts[key] = all
	return all, nil
}
