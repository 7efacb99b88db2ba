//go:build integration

package config_test

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// Each NAME.conf at the top level of an archive must fail with the error in NAME.conf.golden.
func TestBadStatuswireConf(t *testing.T) {
	const dir = "testdata/bad/"
	t.Setenv("STATUSWIRE_TEST_SECRET", "short-secret-of-the-environment")
	for _, a := range readArchives(t, dir) {
		t.Chdir(t.TempDir())
		a.extract(t, dir)
		files, err := filepath.Glob(dir + "*.conf")
		if err != nil || len(files) == 0 {
			t.Fatalf("no bad configurations found in %s: %v", a.path, err)
		}
		for _, file := range files {
			name := filepath.Base(file)
			t.Run(strings.TrimSuffix(name, ".conf"), func(t *testing.T) {
				_, err := config.Load(config.Files{Statuswire: file}, nil)
				if err == nil {
					t.Fatal("no error")
				}
				if strings.Contains(err.Error(), "short-secret") || strings.Contains(err.Error(), "a-secret-that-everybody-can-read") {
					t.Errorf("error leaks the secret: %v", err)
				}
				a.golden(t, name+".golden", strings.ReplaceAll(err.Error(), dir, "")+"\n")
			})
		}
	}
}

// extract writes the files to dir. Only the owner can read a secret, unless its name says otherwise.
func (a archive) extract(t *testing.T, dir string) {
	t.Helper()
	for _, file := range a.Files {
		name, text := unpack(file)
		path := filepath.Join(dir, name)
		testkit.Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		write(t, path, text)
		if !strings.Contains(name, "secret") || strings.Contains(name, "for-everybody") {
			testkit.Must(t, os.Chmod(path, 0o644))
		}
	}
}

func (a archive) index(name string) int {
	return slices.IndexFunc(a.Files, func(file txtar.File) bool { return file.Name == name })
}

func (a archive) read(t *testing.T, name string) []byte {
	t.Helper()
	i := a.index(name)
	if i < 0 {
		t.Fatalf("%s has no %s (-update writes the expected errors)", a.path, name)
	}
	return a.Files[i].Data
}

// golden compares got with the named file, or writes it under -update.
func (a archive) golden(t *testing.T, name, got string) {
	t.Helper()
	if *update {
		if a.index(name) < 0 {
			a.Files = append(a.Files, txtar.File{Name: name})
		}
		a.Files[a.index(name)].Data = []byte(got)
		testkit.Must(t, os.WriteFile(a.path, txtar.Format(a.Archive), 0o644))
	}
	if want := a.read(t, name); got != string(want) {
		t.Errorf("%s: got\n%swant\n%s", name, got, want)
	}
}
