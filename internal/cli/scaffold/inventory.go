package scaffold

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"maps"
	"slices"
	"strings"
)

// inventoryFile is in each library's directory. It lists the files that init has written there, in
// the format of sha256sum, so that an update can tell them from the user's.
const inventoryFile = ".statuswire-files"

// released has the inventories of release 0.4, which wrote none.
//
//go:embed released
var released embed.FS

// inventory is a set of files with their contents. It can have several versions of a file.
type inventory map[fileVersion]bool

type fileVersion struct{ name, digest string }

// versionOf ignores the line ends, which git may convert.
func versionOf(name string, content []byte) fileVersion {
	sum := sha256.Sum256(bytes.ReplaceAll(content, []byte("\r\n"), []byte("\n")))
	return fileVersion{name, hex.EncodeToString(sum[:])}
}

func inventoryOf(files Files) inventory {
	all := inventory{}
	for name, content := range files {
		all[versionOf(name, content)] = true
	}
	return all
}

// read adds the lines of an inventory file. It skips others, such as the marks of a merge conflict.
func (in inventory) read(text []byte) {
	for line := range strings.Lines(string(text)) {
		if digest, name, _ := strings.Cut(strings.TrimRight(line, "\r\n"), "  "); fs.ValidPath(name) {
			in[fileVersion{name, digest}] = true
		}
	}
}

func (in inventory) names() []string {
	names := map[string]bool{}
	for v := range in {
		names[v.name] = true
	}
	return slices.Sorted(maps.Keys(names))
}

func (in inventory) encode() (text []byte) {
	byName := func(a, b fileVersion) int { return strings.Compare(a.name+" "+a.digest, b.name+" "+b.digest) }
	for _, v := range slices.SortedFunc(maps.Keys(in), byName) {
		text = append(text, v.digest+"  "+v.name+"\n"...)
	}
	return text
}
