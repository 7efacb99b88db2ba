package scaffold_test

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/statuswire/statuswire/internal/cli/scaffold"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// libraries returns the libraries of a release with the given further sources.
func libraries(t *testing.T, more map[string]string) scaffold.Files {
	t.Helper()
	sources := fstest.MapFS{"LICENSE": {}, "client/package.json": {Data: []byte(`{"devDependencies":{"typescript":"7"}}`)}, "python/src/a.py": {}}
	for name, text := range more {
		sources[name] = &fstest.MapFile{Data: []byte(text)}
	}
	files, err := scaffold.Libraries(sources)
	testkit.Must(t, err)
	return files
}

func written(t *testing.T, files scaffold.Files) string {
	t.Helper()
	dir := t.TempDir()
	testkit.Must(t, scaffold.Write(dir, files, nil, func(*scaffold.Target) error { return nil }))
	return dir
}

func put(t *testing.T, dir, name, text string) {
	t.Helper()
	testkit.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
	testkit.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
}

// tree returns the text of each file. Directories and links have none.
func tree(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	testkit.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = os.ReadFile(filepath.Join(dir, name))
		}
		all[name] = string(content)
		return err
	}))
	return all
}

func TestUpdateReplacesItsOwnFilesAndKeepsTheUsers(t *testing.T) {
	t.Parallel()
	dir := written(t, libraries(t, map[string]string{"client/src/mod.ts": "old\n", "client/src/gone/a.ts": "a", "python/src/edited.py": "b"}))
	newer := libraries(t, map[string]string{"client/src/mod.ts": "new\n", "client/src/added/b.ts": "b"})
	want := written(t, newer)
	for _, dir := range []string{dir, want} {
		for _, name := range []string{"notes.txt", "client/src/mine.ts", "client/node_modules/x/index.js", "python/src/edited.py"} {
			put(t, dir, name, "mine")
		}
	}
	put(t, dir, "client/src/mod.ts", "old\r\n") // as git checks it out on Windows
	testkit.Must(t, os.Remove(filepath.Join(dir, "python/src/a.py")))
	for _, wantKept := range [][]string{{"python/src/edited.py"}, nil} {
		kept, err := scaffold.Update(dir, newer)
		testkit.Must(t, err)
		if got := tree(t, dir); !maps.Equal(got, tree(t, want)) || !slices.Equal(kept, wantKept) {
			t.Errorf("kept %q, and left\n%q\nwant\n%q", kept, got, tree(t, want))
		}
	}
}

func TestUpdateChangesNothingIfAUsersFileIsInTheWay(t *testing.T) {
	t.Parallel()
	for obstacle, prepare := range map[string]func(dir string){
		"client/src/mod.ts": func(dir string) { put(t, dir, "client/src/mod.ts", "edited") },
		"python/src/new.py": func(dir string) { put(t, dir, "python/src/new.py", "mine") },
		"python/src": func(dir string) {
			testkit.Must(t, os.Rename(filepath.Join(dir, "python/src"), filepath.Join(dir, "moved")))
			testkit.Must(t, os.Symlink("../moved", filepath.Join(dir, "python/src")))
		},
		"python": func(dir string) {
			testkit.Must(t, os.RemoveAll(filepath.Join(dir, "python")))
			put(t, dir, "python/app.py", "mine")
		},
	} {
		dir := written(t, libraries(t, map[string]string{"client/src/mod.ts": "old"}))
		prepare(dir)
		before := tree(t, dir)
		_, err := scaffold.Update(dir, libraries(t, map[string]string{"client/src/mod.ts": "new", "python/src/new.py": "new"}))
		if err == nil || !strings.Contains(err.Error(), ": "+obstacle+": ") || !maps.Equal(before, tree(t, dir)) {
			t.Errorf("%s: the error is %v, and the files are %q", obstacle, err, tree(t, dir))
		}
	}
}
