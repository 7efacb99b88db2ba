package text

import (
	"maps"
	"slices"

	"github.com/statuswire/statuswire/status"
)

// AnyCategory stands for an unknown category. Only an unrestricted key may publish to it.
const AnyCategory status.Category = ""

// Parts maps the name of each part to the categories of its deltas.
type Parts map[string][]status.Category

func (p Parts) add(name string, categories ...status.Category) {
	for _, cat := range categories {
		if !slices.Contains(p[name], cat) {
			p[name] = append(slices.Clip(p[name]), cat)
		}
	}
}

// AddChunk adds the parts of a chunk.
func (p Parts) AddChunk(c Chunk) {
	for name := range c.Parts {
		p.add(name, c.Categories[name]...)
		if c.Categories[name] == nil {
			p.add(name, AnyCategory)
		}
	}
}

// With returns the parts of both, without changing either. A part of later replaces one with the same name.
// Above maxParts, only those of later remain.
func (p Parts) With(later Parts, maxParts int) Parts {
	all := Parts{}
	maps.Copy(all, p)
	maps.Copy(all, later)
	if len(all) > maxParts {
		return maps.Clone(later)
	}
	return all
}

// HasUnknown reports whether any part has AnyCategory.
func (p Parts) HasUnknown() bool {
	for _, categories := range p {
		if slices.Contains(categories, AnyCategory) {
			return true
		}
	}
	return false
}

// Identify adds a category to an existing part, in place of AnyCategory.
func (p Parts) Identify(name string, cat status.Category) {
	if p[name] != nil {
		p[name] = slices.DeleteFunc(p[name], func(c status.Category) bool { return c == AnyCategory })
		p.add(name, cat)
	}
}
