package natsconf

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// merge applies to base the changes that lead from original to file. original is the
// file that the operator copied, or nil for an overlay, where everything is an addition. Any of
// the three may be nil, and nil is returned for an absent value. key is the values' key in
// their parent block.
func merge(key string, base, original, file *conffile.Node) *conffile.Node {
	switch {
	case file == nil && original == nil:
		return base
	case file == nil:
		return nil // removed by the operator
	case file.Equal(original) && file.Equal(base):
		return file.Clone() // unchanged, as most of a copy is; merging it would be slow
	case file.Equal(original) && !isNested(base, file):
		return base // superseded
	case !isNested(base, file):
		return file
	case file.Block() != nil:
		return mergeBlocks(base, original, file)
	}
	return mergeLists(key, base, original, file)
}

// isNested reports whether both are blocks, or both are lists.
func isNested(a, b *conffile.Node) bool {
	bothBlocks := a.Block() != nil && b.Block() != nil
	bothLists := a.List() != nil && b.List() != nil
	return bothBlocks || bothLists
}

func mergeBlocks(base, original, file *conffile.Node) *conffile.Node {
	merged := conffile.Block{}
	for _, key := range slices.Concat(base.Block().Keys(), file.Block().Keys()) {
		if n := merge(key, base.Get(key), original.Get(key), file.Get(key)); n != nil {
			merged[key] = n
		}
	}
	if sourceOf(file) != nil && file.Get("accounts") == nil {
		delete(merged, "accounts") // an export to all accounts
	}
	return file.With(merged)
}

// mergeLists matches entries by identity.
func mergeLists(key string, base, original, file *conffile.Node) *conffile.Node {
	inBase := index(base)
	inOriginal := index(original)
	inFile := index(file)
	merged := conffile.List{}
	for _, entry := range base.List() {
		id := identity(entry)
		if key != "allow" || inFile[id] != nil || !wasWithdrawn(entry, inOriginal, inFile) {
			merged = append(merged, merge("", entry, inOriginal[id], inFile[id]))
		}
	}
	for _, entry := range file.List() {
		switch id := identity(entry); {
		case inFile[id] != entry:
			merged = append(merged, entry) // keep the duplicate, so that nats-server validates it
		case inBase[id] == nil:
			merged = append(merged, merge("", nil, inOriginal[id], entry))
		}
	}
	return file.With(slices.DeleteFunc(merged, func(n *conffile.Node) bool { return n == nil }))
}

// wasWithdrawn reports whether the operator removed a subject that covers this one from an
// allow list. A later release must not grant a part of it again.
func wasWithdrawn(subject *conffile.Node, inOriginal, inFile map[string]*conffile.Node) bool {
	for id, allowed := range inOriginal {
		if inFile[id] == nil && covers(allowed.Text(), subject.Text()) {
			return true
		}
	}
	return false
}

// covers reports whether filter matches everything that subject matches.
func covers(filter, subject string) bool { return server.SubjectMatchesFilter(subject, filter) }

// index returns the first entry of each identity in a list.
func index(list *conffile.Node) map[string]*conffile.Node {
	entries := map[string]*conffile.Node{}
	for _, entry := range slices.Backward(list.List()) {
		entries[identity(entry)] = entry
	}
	return entries
}

// identity returns the key by which list entries are matched: users, exports, imports and plain
// values.
func identity(entry *conffile.Node) string {
	parts := []*conffile.Node{entry}
	if name := userName(entry); name != nil {
		parts = []*conffile.Node{name}
	} else if source := sourceOf(entry); source.Block() != nil {
		parts = []*conffile.Node{source.Get("account"), source.Get("subject"), entry.Get("to"), entry.Get("prefix")}
	} else if source != nil {
		parts = []*conffile.Node{source}
	}
	id := fmt.Sprint(entry.Get("service") != nil)
	for _, part := range parts {
		id += fmt.Sprintf(" %T %[1]v", part.Value())
	}
	return id
}

// userName returns a user's public key or name.
func userName(user *conffile.Node) *conffile.Node { return cmp.Or(user.Get("nkey"), user.Get("user")) }
