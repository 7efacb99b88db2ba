package main

import (
	"embed"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// The scripts call `statuswire __complete WORD...`, so they never go out of date.
//
//go:embed shells
var shells embed.FS

const completeArg = "__complete"

type completionCommand struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"The shell: bash, zsh or fish."`
}

// Run prints the script.
func (c *completionCommand) Run(std streams) error {
	script, err := shells.ReadFile("shells/statuswire." + c.Shell)
	if err == nil {
		_, err = std.out.Write(script)
	}
	return err
}

// complete returns the candidates for the last word, each with an optional tab and description,
// or only ":files" if the shell should complete a path.
func complete(node *kong.Node, words []string) []string {
	current := words[len(words)-1]
	var pending *kong.Flag // flag that still needs its value
	positional := 0
	for _, word := range words[:len(words)-1] {
		child := slices.IndexFunc(node.Children, func(n *kong.Node) bool { return n.Name == word || slices.Contains(n.Aliases, word) })
		switch {
		case pending != nil && word == "=": // bash splits --flag=value into three words
		case pending != nil:
			pending = nil
		case word == "--": // the rest belongs to another command
			return []string{":files"}
		case strings.HasPrefix(word, "-") && word != "-":
			pending = valueFlag(node, word)
		case child >= 0:
			node = node.Children[child]
		default:
			positional++
		}
	}
	name, _, assigned := strings.Cut(current, "=")
	var all []string
	switch {
	case pending != nil:
		all = valuesOf(pending.Value, "")
		current = strings.TrimPrefix(current, "=")
	case assigned && valueFlag(node, name) != nil:
		all = valuesOf(valueFlag(node, name).Value, name+"=")
	case strings.HasPrefix(current, "-"):
		for _, flag := range flagsOf(node) {
			all = append(all, "--"+flag.Name+"\t"+flag.Help)
		}
	case positional < len(node.Positional):
		all = valuesOf(node.Positional[positional], "")
	default:
		for _, child := range node.Children {
			if !child.Hidden {
				all = append(all, child.Name+"\t"+child.Help)
			}
		}
	}
	return slices.DeleteFunc(all, func(c string) bool { return c != ":files" && !strings.HasPrefix(c, current) })
}

func flagsOf(node *kong.Node) []*kong.Flag {
	if node.DefaultCmd != nil {
		node = node.DefaultCmd
	}
	return slices.Concat(node.AllFlags(true)...)
}

// valueFlag returns the flag that word names, if it takes a value.
func valueFlag(node *kong.Node, word string) *kong.Flag {
	for _, flag := range flagsOf(node) {
		if (word == "--"+flag.Name || word == "-"+string(flag.Short)) && !flag.IsBool() {
			return flag
		}
	}
	return nil
}

// valuesOf lists a value's enum tag, or its values tag if its type does the validation.
func valuesOf(v *kong.Value, prefix string) (all []string) {
	if kind := v.Tag.PlaceHolder; kind == "FILE" || kind == "DIR" || v.Name == "file" {
		return []string{":files"}
	}
	for value := range strings.SplitSeq(v.Enum+","+v.Tag.Get("values"), ",") {
		if value = strings.TrimSpace(value); value != "" {
			all = append(all, prefix+value)
		}
	}
	return all
}
