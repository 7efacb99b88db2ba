package safefile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// The mode check and the read must apply to the same file, even if the path is swapped between
// them.
func TestReadSecretFileChecksOpenedFile(t *testing.T) {
	dir := t.TempDir()
	good, bad, path := filepath.Join(dir, "good"), filepath.Join(dir, "bad"), filepath.Join(dir, "token.secret")
	for file, mode := range map[string]fs.FileMode{good: 0o600, bad: 0o644} {
		if err := os.WriteFile(file, []byte(filepath.Base(file)), mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(file, mode); err != nil {
			t.Fatal(err)
		}
	}
	point := func(to string) {
		link := filepath.Join(dir, "link")
		if err := errors.Join(os.Symlink(to, link), os.Rename(link, path)); err != nil {
			t.Error(err)
		}
	}
	point(good)
	done := make(chan struct{})
	var flipping sync.WaitGroup
	defer flipping.Wait()
	defer close(done)
	flipping.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			default:
				point([]string{bad, good}[i%2])
			}
		}
	})
	read, refused := 0, 0
	for read+refused < 20_000 || read == 0 || refused == 0 {
		text, err := safefile.ReadSecretFile(path)
		var modeErr *safefile.InsecureModeError
		switch {
		case err == nil && string(text) != "good":
			t.Fatalf("read %q from a file that was not checked", text)
		case err == nil:
			read++
		case errors.As(err, &modeErr):
			refused++
		default:
			t.Fatal(err)
		}
	}
}

func TestReadSecretFileRejectsInvalidFiles(t *testing.T) {
	dir := t.TempDir()
	long := filepath.Join(dir, "long")
	if err := os.WriteFile(long, make([]byte, safefile.MaxSecretFileBytes+1), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		dir:                          "not a regular file",
		long:                         "is longer than",
		filepath.Join(dir, "nobody"): "no such file",
	} {
		if _, err := safefile.ReadSecretFile(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want one with %q", path, err, want)
		}
	}
}
