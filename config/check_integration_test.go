//go:build integration

package config_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/config"
)

// Each case has a text to replace in the default nats.conf, its replacement, and the expected error.
func TestBadNATSConf(t *testing.T) {
	for _, a := range readArchives(t, "testdata/bad-nats") {
		for _, file := range a.Files {
			if name, ok := strings.CutSuffix(file.Name, "/replace"); ok {
				t.Run(name, func(t *testing.T) {
					a.golden(t, name+"/want", natsConfError(t, trim(file.Data), trim(a.read(t, name+"/with"))))
				})
			}
		}
	}
}

// natsConfError returns the error for the default nats.conf with one text replaced.
func natsConfError(t *testing.T, old, with string) string {
	t.Helper()
	shipped := string(statuswire.DefaultNATSConfig())
	faulty := strings.Replace(shipped, old, with, 1)
	if faulty == shipped {
		t.Fatalf("nats.conf has no %q", old)
	}
	dir := t.TempDir()
	write(t, filepath.Join(dir, "nats.conf"), faulty)
	_, err := config.Load(config.Files{NATS: filepath.Join(dir, "nats.conf")}, nil)
	if err == nil {
		t.Fatal("no error")
	}
	got := strings.ReplaceAll(err.Error(), dir+"/", "") + "\n"
	for line := range strings.Lines(got) {
		if !strings.HasPrefix(line, "nats.conf:") {
			t.Errorf("a line does not begin with the file: %q", line)
		}
	}
	return got
}
