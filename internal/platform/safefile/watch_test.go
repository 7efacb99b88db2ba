package safefile_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// fixture has two files that are watched together.
type fixture struct {
	t     *testing.T
	dir   string
	files *safefile.Watcher
	reads int
	err   error // of each read
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, dir: t.TempDir()}
	f.write("a", "1")
	f.write("b", "1")
	f.files = safefile.NewWatcher(filepath.Join(f.dir, "a"), filepath.Join(f.dir, "b"))
	return f
}

func (f *fixture) write(name, text string) {
	f.t.Helper()
	if err := os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) remove(name string) {
	f.t.Helper()
	if err := os.Remove(filepath.Join(f.dir, name)); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) read() error {
	f.reads++
	return f.err
}

// want polls once for each expected result.
func (f *fixture) want(changes ...safefile.Change) {
	f.t.Helper()
	for i, want := range changes {
		if got, err := f.files.Poll(f.read); got != want || (err != nil) != (want == safefile.Failed) {
			f.t.Fatalf("look %d: %v, want %v", i, got, want)
		}
	}
}

func TestPollReloadsAfterFilesSettle(t *testing.T) {
	f := newFixture(t)
	f.want(safefile.Unchanged, safefile.Unchanged)
	f.write("a", "22")
	f.want(safefile.Unchanged)
	f.write("b", "22") // the second file of the pair
	f.want(safefile.Unchanged, safefile.Reloaded, safefile.Unchanged)
	if f.reads != 1 {
		t.Errorf("read %d times", f.reads)
	}
}

func TestPollRetriesAfterChangeDuringRead(t *testing.T) {
	f := newFixture(t)
	f.write("a", "22")
	f.want(safefile.Unchanged)
	rewrite := func() error {
		f.write("a", "333")
		return nil
	}
	if got, _ := f.files.Poll(rewrite); got != safefile.Unchanged {
		t.Errorf("file changed during the read: got %v", got)
	}
	f.want(safefile.Reloaded, safefile.Unchanged)
}

func TestPollReportsMissingAndRestoredFile(t *testing.T) {
	f := newFixture(t)
	f.remove("a")
	f.want(safefile.Unchanged, safefile.Unchanged)
	f.write("a", "22") // only a brief absence
	f.want(safefile.Unchanged, safefile.Reloaded)
	f.remove("a")
	for range 10 {
		f.want(safefile.Unchanged)
	}
	f.want(safefile.Missing, safefile.Unchanged)
	f.write("a", "1")
	f.want(safefile.Unchanged, safefile.Reloaded)
}

func TestPollReadsAgainAfterAnError(t *testing.T) {
	f := newFixture(t)
	f.write("a", "22")
	f.err = os.ErrPermission
	f.want(safefile.Unchanged, safefile.Failed, safefile.Unchanged, safefile.Unchanged)
	f.err = os.ErrInvalid
	f.want(safefile.Failed, safefile.Unchanged)
	f.err = nil
	f.want(safefile.Reloaded)
	reads := f.reads
	if f.want(safefile.Unchanged); f.reads != reads {
		t.Error("a loaded file is read again")
	}
}
