//go:build integration

package config_test

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/config"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func TestBadStatuswireConf(t *testing.T) {
	files, err := filepath.Glob("testdata/bad/*.conf")
	if err != nil || len(files) == 0 {
		t.Fatalf("no bad configurations found: %v", err)
	}
	t.Setenv("STATUSWIRE_TEST_SECRET", "short-secret-of-the-environment")
	secrets, err := filepath.Glob("testdata/bad/*secret*")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range secrets { // git does not preserve these modes
		mode := os.FileMode(0o600)
		if strings.Contains(file, "for-everybody") {
			mode = 0o644
		}
		if err := os.Chmod(file, mode); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".conf"), func(t *testing.T) {
			_, err := config.Load(config.Files{Statuswire: file}, nil)
			if err == nil {
				t.Fatal("no error")
			}
			if strings.Contains(err.Error(), "short-secret") || strings.Contains(err.Error(), "a-secret-that-everybody-can-read") {
				t.Errorf("error leaks the secret: %v", err)
			}
			golden(t, file+".golden", strings.ReplaceAll(err.Error(), "testdata/bad/", "")+"\n")
		})
	}
}

// golden compares got with the file, or writes it under -update.
func golden(t *testing.T, file, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v (go test ./config -update writes it)", err)
	}
	if got != string(want) {
		t.Errorf("%s: got\n%swant\n%s", file, got, want)
	}
}
