package docstest

import "regexp"

// Block is a fenced code block.
type Block struct{ Language, Text string }

var fencedBlock = regexp.MustCompile("(?ms)^```([a-z]*)\n(.*?)^```$")

// Blocks returns all code blocks of a page's text, with or without a directive.
func Blocks(page string) (all []Block) {
	for _, m := range fencedBlock.FindAllStringSubmatch(page, -1) {
		all = append(all, Block{Language: m[1], Text: m[2]})
	}
	return all
}
