package runs

import (
	"context"
	"maps"
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// A key may read and extend a text part only if it may publish to every category of the part's
// deltas. Otherwise runs would bypass the key's category limits.

// AnyCategory stands for an unknown category. Only an unrestricted key may publish to it.
const AnyCategory status.Category = ""

// cachedParts is how many ended runs keep their parts in memory, for the next page of their text.
const cachedParts = 64

// parts maps the name of each part to the categories of its deltas.
type parts map[string][]status.Category

func (p parts) add(name string, categories ...status.Category) {
	for _, cat := range categories {
		if !slices.Contains(p[name], cat) {
			p[name] = append(slices.Clip(p[name]), cat)
		}
	}
}

func (p parts) addChunk(c chunk) {
	for name := range c.Parts {
		if p.add(name, c.Categories[name]...); c.Categories[name] == nil {
			p.add(name, AnyCategory)
		}
	}
}

// findCategories looks up in STATUS the categories that chunks written by release db59649 lack.
// They stay unknown if retention has removed the deltas.
func (o *owner) findCategories(ctx context.Context, r *run, p parts) error {
	unknown := func(categories []status.Category) bool { return slices.Contains(categories, AnyCategory) }
	if !slices.ContainsFunc(slices.Collect(maps.Values(p)), unknown) {
		return nil
	}
	return scan(ctx, o.deps.Reads, streamStatus, status.ConversationSubjects(r.c), 0, func(_ uint64, h nats.Header, data []byte) bool {
		if h.Get(status.HeaderRun) != status.RunHeaderDelta {
			return true
		}
		fields := status.RunFieldsOf(data)
		if name, _, _ := fields.Delta(); fields.Run == r.id && p[name] != nil {
			cat, _ := status.CategoryOf(data)
			p[name] = slices.DeleteFunc(p[name], func(c status.Category) bool { return c == AnyCategory })
			p.add(name, cat)
		}
		return true
	})
}

// checkPart rejects a delta for a text part that its key may not extend. The caller must hold
// mu.
func (o *owner) checkPart(r *run, f *pendingStatus, key string) *status.Error {
	for _, cat := range r.parts[f.part] {
		if cat != f.category && !o.deps.MayPublish(key, r.c, f.category, cat) {
			return status.ErrNotGranted.Withf("part %q has text of another category: keep each part in one category", f.part)
		}
	}
	return nil
}

// redact removes the data that the requesting service may not read from a reply.
func (o *owner) redact(ctx context.Context, r *run, c call, v *status.Run) error {
	if c.Role != RoleService {
		return nil
	}
	denied := func(cat status.Category) bool { return !o.deps.MayPublish(c.Reader, r.c, "workflow", cat) }
	if v.Progress != nil && denied("progress") {
		v.Progress = nil
	}
	if len(v.Parts) == 0 {
		return nil
	}
	all, err := o.partsOf(ctx, r)
	if o.view(r, c).Attempt != v.Attempt { // these are the parts of another attempt
		return errTextChanged
	}
	maps.DeleteFunc(v.Parts, func(name, _ string) bool { return all[name] == nil || slices.ContainsFunc(all[name], denied) })
	return err
}

// textKey identifies the text of an ended run, which a restart can change.
type textKey struct {
	*entry
	generation string
	rev        uint64
}

// partsOf returns the run's parts, from RUNS if it has ended. The result must not be modified.
func (o *owner) partsOf(ctx context.Context, r *run) (parts, error) {
	if err := o.textReads.Acquire(ctx, 1); err != nil { // first, so that waiting readers find the result
		return nil, err
	}
	defer o.textReads.Release(1)
	o.mu.Lock()
	key := textKey{r.entry, r.generation, r.rec.Rev}
	all := o.endedParts[key]
	if !r.state.Ended() && !r.unloaded {
		all = maps.Clone(r.parts)
	}
	o.mu.Unlock()
	if all != nil {
		return all, nil
	}
	all = parts{}
	err := o.chunks(ctx, r, key.generation, 0, func(_ uint64, c chunk, _ int) bool {
		all.addChunk(c)
		return true
	})
	if err == nil {
		err = o.findCategories(ctx, r, all)
	}
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.endedParts == nil || len(o.endedParts) >= cachedParts {
		o.endedParts = map[textKey]parts{}
	}
	o.endedParts[key] = all
	return all, nil
}
