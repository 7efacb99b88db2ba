package scaffold

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Target is a directory that receives new files. It never replaces a file, and never adds to a
// subdirectory that it has not created.
type Target struct {
	dir     string
	parents []string // dir and its ancestors, as far as they were missing; innermost first
	created []string // entries of dir
}

// Write creates files in dir, and then calls finish, which may create the
// entries named in reserved. If an entry exists or a step fails, dir is left as it was.
func Write(dir string, files Files, reserved []string, finish func(*Target) error) (err error) {
	t := &Target{dir: filepath.Clean(dir)}
	names := slices.Sorted(maps.Keys(files))
	if err := t.checkAbsent(slices.Concat(reserved, names)); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, t.undo())
		}
	}()
	for parent := t.dir; isMissing(parent) && parent != filepath.Dir(parent); parent = filepath.Dir(parent) {
		t.parents = append(t.parents, parent)
	}
	if err := os.MkdirAll(t.dir, 0o755); err != nil {
		return err
	}
	for _, name := range names {
		if err := t.WriteFile(name, files[name], 0o644); err != nil {
			return err
		}
	}
	return finish(t)
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

func (t *Target) checkAbsent(names []string) error {
	var existing []string
	for _, name := range names {
		entry, _, _ := strings.Cut(name, "/")
		if _, err := os.Lstat(t.Path(entry)); err == nil && !slices.Contains(existing, entry) {
			existing = append(existing, entry)
		}
	}
	if len(existing) > 0 {
		return fmt.Errorf("nothing was written, because %s already has %s: choose another directory", t.dir, strings.Join(existing, ", "))
	}
	return nil
}

// Path returns the path of a file in the target.
func (t *Target) Path(name string) string { return filepath.Join(t.dir, filepath.FromSlash(name)) }

// Mkdir creates a directory directly in the target. It fails if the name exists.
func (t *Target) Mkdir(name string, mode fs.FileMode) error {
	err := os.Mkdir(t.Path(name), mode)
	if err == nil {
		t.created = append(t.created, name)
	}
	return err
}

// WriteFile creates a file and its directories. It fails if the file exists.
func (t *Target) WriteFile(name string, content []byte, mode fs.FileMode) error {
	entry, _, nested := strings.Cut(name, "/")
	if nested && !slices.Contains(t.created, entry) {
		if err := t.Mkdir(entry, 0o755); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(t.Path(name)), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(t.Path(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	if !nested {
		t.created = append(t.created, name)
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Close())
}

func (t *Target) undo() (err error) {
	for _, entry := range t.created {
		err = errors.Join(err, os.RemoveAll(t.Path(entry)))
	}
	for _, parent := range t.parents {
		_ = os.Remove(parent) // it stays if another program has written to it
	}
	return err
}
