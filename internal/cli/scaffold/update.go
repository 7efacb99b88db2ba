package scaffold

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// HasLibraries reports whether dir has an entry with the name of a library.
func HasLibraries(dir string) bool {
	return slices.ContainsFunc(libraryNames, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
}

// Update replaces the libraries that init has written to dir with files, a result of Libraries.
// It overwrites and removes only files that are still as init wrote them, and changes nothing if
// another file is in the way. Repeating an update that failed halfway completes it.
//
// kept lists the files that are no longer part of a library, but stay because they were edited.
func Update(dir string, files Files) (kept []string, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	var updates []*update
	var conflicts []string
	for _, name := range libraryNames {
		u := &update{root: root, library: name, files: files.below(name)}
		if err := u.plan(); err != nil {
			return nil, err
		}
		updates = append(updates, u)
		conflicts = append(conflicts, u.conflicts...)
		kept = append(kept, u.kept...)
	}
	if len(conflicts) > 0 {
		return nil, fmt.Errorf("nothing was written, because %s has files that were edited, or that this command did not write: %s: move them away, or choose another directory",
			dir, strings.Join(slices.Compact(conflicts), ", "))
	}
	for _, u := range updates {
		if err := u.apply(); err != nil {
			return nil, fmt.Errorf("the update of %s is incomplete: %w: run the command again", dir, err)
		}
	}
	return kept, nil
}

// update is the update of one library.
type update struct {
	root    *os.Root
	library string
	files   Files // relative to the library's directory

	known           inventory // the files that init may have written
	write, remove   []string
	conflicts, kept []string // relative to root
}

// errInTheWay reports a link, or a directory in place of a file, or the reverse.
var errInTheWay = errors.New("unexpected file type")

// read returns a regular file of the library. With errInTheWay, obstacle is the entry to blame.
func (u *update) read(name string) (content []byte, obstacle string, err error) {
	name = path.Join(u.library, name)
	for part := range strings.SplitSeq(name, "/") {
		obstacle = path.Join(obstacle, part)
		info, err := u.root.Lstat(obstacle)
		if err != nil {
			return nil, "", err
		}
		hasExpectedType := info.IsDir()
		if obstacle == name {
			hasExpectedType = info.Mode().IsRegular()
		}
		if !hasExpectedType {
			return nil, obstacle, errInTheWay
		}
	}
	content, err = u.root.ReadFile(name)
	return content, "", err
}

// plan decides what to do with each file, and changes nothing.
func (u *update) plan() error {
	delete(u.files, inventoryFile)
	stored, obstacle, err := u.read(inventoryFile)
	hasInventory := err == nil
	switch {
	case errors.Is(err, errInTheWay):
		u.conflicts = []string{obstacle}
		return nil
	case errors.Is(err, fs.ErrNotExist):
		stored, err = released.ReadFile("released/" + u.library + ".sha256")
	}
	if err != nil {
		return err
	}
	u.known = inventoryOf(u.files)
	u.known.read(stored)
	hasSources := false
	for _, name := range u.known.names() {
		wanted, isWanted := u.files[name]
		content, obstacle, err := u.read(name)
		switch version := versionOf(name, content); {
		case errors.Is(err, fs.ErrNotExist):
			if isWanted {
				u.write = append(u.write, name)
			}
		case errors.Is(err, errInTheWay):
			if isWanted {
				u.conflicts = append(u.conflicts, obstacle)
			}
		case err != nil:
			return err
		case !u.known[version] && isWanted:
			u.conflicts = append(u.conflicts, path.Join(u.library, name))
		case !u.known[version]:
			u.kept = append(u.kept, path.Join(u.library, name))
		default:
			hasSources = hasSources || strings.HasPrefix(name, "src/")
			if !isWanted {
				u.remove = append(u.remove, name)
			} else if version != versionOf(name, wanted) {
				u.write = append(u.write, name)
			}
		}
	}
	// A project may have its own directory with this name.
	if entries, _ := fs.ReadDir(u.root.FS(), u.library); len(entries) > 0 && !hasInventory && !hasSources {
		u.conflicts = []string{u.library}
	}
	return nil
}

func (u *update) apply() error {
	// Until the end, the inventory has both versions of each file.
	if err := u.replace(inventoryFile, u.known.encode()); err != nil {
		return err
	}
	for _, name := range u.remove {
		if err := u.root.Remove(path.Join(u.library, name)); err != nil {
			return err
		}
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			_ = u.root.Remove(path.Join(u.library, dir)) // it stays unless it is empty
		}
	}
	for _, name := range u.write {
		if err := u.replace(name, u.files[name]); err != nil {
			return err
		}
	}
	return u.replace(inventoryFile, inventoryOf(u.files).encode())
}

// replace writes a file atomically.
func (u *update) replace(name string, content []byte) error {
	name = path.Join(u.library, name)
	if err := u.root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	temporary := name + "." + rand.Text()
	err := u.root.WriteFile(temporary, content, 0o644)
	if err == nil {
		err = u.root.Rename(temporary, name)
	}
	if err != nil {
		_ = u.root.Remove(temporary) // it may not exist
	}
	return err
}

// below returns the files in a directory, with names relative to it.
func (f Files) below(dir string) Files {
	sub := Files{}
	for name, content := range f {
		if rest, ok := strings.CutPrefix(name, dir+"/"); ok {
			sub[rest] = content
		}
	}
	return sub
}
