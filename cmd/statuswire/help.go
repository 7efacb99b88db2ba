package main

import (
	"slices"

	"github.com/alecthomas/kong"
)

// lacksCommand reports whether args are empty, or name only a group of commands.
func lacksCommand(node *kong.Node, args []string) bool {
	for _, arg := range args {
		i := slices.IndexFunc(node.Children, func(child *kong.Node) bool { return child.Name == arg })
		if i < 0 {
			return false
		}
		node = node.Children[i]
	}
	return len(node.Children) > 0 && node.DefaultCmd == nil
}
