package conffile

import (
	"cmp"
	"maps"
	"slices"
)

// Node is a value and its origin.
type Node struct {
	Location
	// Data is a string, int64, float64, bool, time.Time, Variable, Block or List.
	Data any
	// Env names the environment variable that the value came from, if any.
	Env string
	// Referenced is true if the file uses the value's key as $key.
	Referenced bool

	order int64 // position in the text, with includes inlined
}

// Block is the value { key: value, … }.
type Block map[string]*Node

// List is the value [ value, … ].
type List []*Node

// Variable is a reference to one of Options.Variables, without the $.
type Variable string

// Keys returns the keys in the order of the file.
func (b Block) Keys() []string {
	if len(b) == 0 {
		return nil
	}
	keys := slices.AppendSeq(make([]string, 0, len(b)), maps.Keys(b))
	slices.SortFunc(keys, func(x, y string) int {
		return cmp.Or(cmp.Compare(b[x].order, b[y].order), cmp.Compare(x, y))
	})
	return keys
}

// Block returns the node's block; nil if the node is nil or holds something else.
func (n *Node) Block() Block {
	b, _ := n.Value().(Block)
	return b
}

// List returns the node's list; nil if the node is nil or holds something else.
func (n *Node) List() List {
	l, _ := n.Value().(List)
	return l
}

// Text returns the node's string; "" if the node is nil or holds something else.
func (n *Node) Text() string {
	s, _ := n.Value().(string)
	return s
}

// Value returns Data; nil if the node is nil.
func (n *Node) Value() any {
	if n == nil {
		return nil
	}
	return n.Data
}

// Get follows keys through nested blocks. It returns nil if one is missing.
func (n *Node) Get(path ...string) *Node {
	for _, key := range path {
		n = n.Block()[key]
	}
	return n
}

// With returns a node of the same origin that holds other data.
func (n *Node) With(data any) *Node {
	changed := *n
	changed.Data = data
	return &changed
}

// Map returns a deep copy, calling change on each copied node, innermost first.
func (n *Node) Map(change func(*Node)) *Node {
	copied := *n
	switch data := n.Data.(type) {
	case Block:
		block := make(Block, len(data))
		for key, inner := range data {
			block[key] = inner.Map(change)
		}
		copied.Data = block
	case List:
		list := make(List, len(data))
		for i, inner := range data {
			list[i] = inner.Map(change)
		}
		copied.Data = list
	}
	change(&copied)
	return &copied
}

// Clone returns a deep copy.
func (n *Node) Clone() *Node { return n.Map(func(*Node) {}) }

// Equal reports whether two nodes hold the same data, whatever their origin.
func (n *Node) Equal(other *Node) bool {
	switch data := n.Value().(type) {
	case Block:
		block, ok := other.Value().(Block)
		return ok && maps.EqualFunc(data, block, (*Node).Equal)
	case List:
		list, ok := other.Value().(List)
		return ok && slices.EqualFunc(data, list, (*Node).Equal)
	}
	return n.Value() == other.Value()
}

// Overlay returns top on top of base: blocks are merged key by key, and any other value
// replaces the one below it. Either may be nil. The result shares nodes with both.
func Overlay(base, top *Node) *Node {
	if base.Block() == nil || top.Block() == nil {
		return cmp.Or(top, base)
	}
	merged := maps.Clone(base.Block())
	for key, inner := range top.Block() {
		merged[key] = Overlay(merged[key], inner)
	}
	return top.With(merged)
}

// Rename changes the keys of the node's block in place. If two keys get the same name,
// the later one overlays the earlier one.
func (n *Node) Rename(name func(key string) string) {
	if block := n.Block(); block != nil {
		renamed := Block{}
		for _, key := range block.Keys() {
			renamed[name(key)] = Overlay(renamed[name(key)], block[key])
		}
		n.Data = renamed
	}
}
