package scaffold_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/cli/scaffold"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestFailureRemovesOnlyWhatWasWritten(t *testing.T) {
	t.Parallel()
	for _, sub := range []string{".", "new/nested"} {
		dir := t.TempDir()
		testkit.Must(t, os.WriteFile(filepath.Join(dir, "mine"), nil, 0o600))
		failure := errors.New("the disk is full")
		err := scaffold.Write(filepath.Join(dir, sub), scaffold.Files{"a": nil, "b/c/d": nil}, []string{"data"}, func(target *scaffold.Target) error {
			testkit.Must(t, target.Mkdir("data", 0o700))
			testkit.Must(t, os.WriteFile(target.Path("data/key"), nil, 0o600))
			return failure
		})
		if left, _ := os.ReadDir(dir); !errors.Is(err, failure) || len(left) != 1 || left[0].Name() != "mine" {
			t.Errorf("%s: left %v after %v", sub, left, err)
		}
	}
}

func TestFileThatAppearsMeanwhileIsKept(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "new")
	err := scaffold.Write(dir, nil, []string{".env"}, func(target *scaffold.Target) error {
		testkit.Must(t, os.WriteFile(target.Path(".env"), []byte("mine"), 0o600))
		return target.WriteFile(".env", []byte("new"), 0o600)
	})
	if text, _ := os.ReadFile(filepath.Join(dir, ".env")); !errors.Is(err, os.ErrExist) || string(text) != "mine" {
		t.Errorf(".env has %q after %v", text, err)
	}
}
