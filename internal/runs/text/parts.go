package text

import (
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
