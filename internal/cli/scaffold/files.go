// Package scaffold writes the example application and the npm and Python libraries for
// `statuswire init`, and updates the libraries. It adapts the repository's own sources, which the
// root package embeds, so that they install without the repository.
package scaffold

import (
	"errors"
	"io/fs"
	"path"
	"strings"
)

// Files maps slash-separated relative paths to their contents.
type Files map[string][]byte

// librariesDir is the directory of the libraries within the example.
const librariesDir = "libraries"

// libraryNames are the directories of the libraries.
var libraryNames = []string{"client", "python"}

// Libraries returns the npm package in client/ and the Python package in python/.
func Libraries(sources fs.FS) (Files, error) {
	files := Files{
		"client/dist/cjs/package.json": []byte(`{ "type": "commonjs" }` + "\n"),
		PackScript:                     packScript,
	}
	for _, dir := range libraryNames {
		if err := errors.Join(files.add(sources, dir, dir), files.add(sources, "LICENSE", dir+"/LICENSE")); err != nil {
			return nil, err
		}
	}
	var err error
	files["client/package.json"], err = standalone(files["client/package.json"])
	for _, dir := range libraryNames {
		files[dir+"/"+inventoryFile] = inventoryOf(files.below(dir)).encode()
	}
	return files, err
}

// Example returns the example application with its configuration and the libraries.
func Example(sources fs.FS) (Files, error) {
	libraries, err := Libraries(sources)
	if err != nil {
		return nil, err
	}
	files := Files{}
	for name, content := range libraries {
		files[path.Join(librariesDir, name)] = content
	}
	if err := files.add(sources, "examples/assistant", "."); err != nil {
		return nil, err
	}
	return files, linkClient(files)
}

// add copies a file or a directory tree.
func (f Files) add(sources fs.FS, from, to string) error {
	return fs.WalkDir(sources, from, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			f[path.Join(to, strings.TrimPrefix(name, from))], err = fs.ReadFile(sources, name)
		}
		return err
	})
}
