// Package conffile reads a file in NATS configuration syntax into a tree, and writes
// such a tree as text. Packages config and natsconf give the tree its meaning.
//
// The parser is that of nats-server. This package decodes the file and inlines its
// includes first, so that every file may be UTF-16 or have a byte order mark, include
// cycles are errors, and each value keeps its file, its line and the variable it came from.
package conffile
