package filewatch_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/filewatch"
)

// folder has two files that are watched together.
type folder struct {
	t     *testing.T
	dir   string
	files *filewatch.Files
	reads int
}

func newFolder(t *testing.T) *folder {
	f := &folder{t: t, dir: t.TempDir()}
	f.write("a", "1")
	f.write("b", "1")
	f.files = filewatch.New(filepath.Join(f.dir, "a"), filepath.Join(f.dir, "b"))
	return f
}

func (f *folder) write(name, text string) {
	f.t.Helper()
	if err := os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

func (f *folder) remove(name string) {
	f.t.Helper()
	if err := os.Remove(filepath.Join(f.dir, name)); err != nil {
		f.t.Fatal(err)
	}
}

// want looks as often as there are changes named.
func (f *folder) want(changes ...filewatch.Change) {
	f.t.Helper()
	for i, want := range changes {
		if got := f.files.Look(func() { f.reads++ }); got != want {
			f.t.Fatalf("look %d: %v, want %v", i, got, want)
		}
	}
}

func TestFilesAreReadWhenTheyHaveComeToRest(t *testing.T) {
	f := newFolder(t)
	f.want(filewatch.None, filewatch.None)
	f.write("a", "22")
	f.want(filewatch.None)
	f.write("b", "22") // the other half of the pair
	f.want(filewatch.None, filewatch.Read, filewatch.None)
	if f.reads != 1 {
		t.Errorf("read %d times", f.reads)
	}
}

func TestWhatChangesWhileItIsReadIsReadAgain(t *testing.T) {
	f := newFolder(t)
	f.write("a", "22")
	f.want(filewatch.None)
	if got := f.files.Look(func() { f.write("a", "333") }); got != filewatch.None {
		t.Errorf("a half read file is %v", got)
	}
	f.want(filewatch.Read, filewatch.None)
}

func TestAFileIsGoneWhenItStaysAwayAndIsReadWhenItComesBack(t *testing.T) {
	f := newFolder(t)
	f.remove("a")
	f.want(filewatch.None, filewatch.None)
	f.write("a", "22") // it was being replaced
	f.want(filewatch.None, filewatch.Read)
	f.remove("a")
	for range 10 {
		f.want(filewatch.None)
	}
	f.want(filewatch.Gone, filewatch.None)
	f.write("a", "1")
	f.want(filewatch.None, filewatch.Read)
}
