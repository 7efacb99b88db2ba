//go:build integration

package config_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/config"
)

// Each archive holds a text to replace in the default nats.conf, its replacement, and the
// expected error.
func TestBadNATSConf(t *testing.T) {
	files, err := filepath.Glob("testdata/bad-nats/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no bad configurations found: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			archive, err := txtar.ParseFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if len(archive.Files) != 3 {
				t.Fatalf("%s has %d parts, want replace, with, want", file, len(archive.Files))
			}
			old, with, want := &archive.Files[0], &archive.Files[1], &archive.Files[2]
			shipped := string(statuswire.DefaultNATSConfig())
			faulty := strings.Replace(shipped, trim(old.Data), trim(with.Data), 1)
			if faulty == shipped {
				t.Fatalf("nats.conf has no %q", trim(old.Data))
			}
			dir := t.TempDir()
			write(t, filepath.Join(dir, "nats.conf"), faulty)
			_, err = config.Load(config.Files{NATS: filepath.Join(dir, "nats.conf")}, nil)
			if err == nil {
				t.Fatal("no error")
			}
			got := strings.ReplaceAll(err.Error(), dir+"/", "") + "\n"
			for line := range strings.Lines(got) {
				if !strings.HasPrefix(line, "nats.conf:") {
					t.Errorf("a line does not begin with the file: %q", line)
				}
			}
			want.Data = []byte(got)
			golden(t, file, string(txtar.Format(archive)))
		})
	}
}

// trim removes the trailing newline of a txtar section.
func trim(part []byte) string { return strings.TrimSuffix(string(part), "\n") }
