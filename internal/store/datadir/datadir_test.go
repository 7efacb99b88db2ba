package datadir_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

func TestCheckRejectsNewerAndCorruptMarkers(t *testing.T) {
	for _, file := range []string{datadir.DirFile, filepath.Join("streams", datadir.StoreFile)} {
		for text, want := range map[string]string{
			`{"format":1}`:                                 "",
			`{"format":2,"added_later":true}`:              "",
			`{"format":3}`:                                 "says data format 3",
			`{"format":3,"store_dir":[],"server_name":[]}`: "says data format 3",
			`{"format":2,"store_dir":[],"server_name":[]}`: "is damaged",
			`{"format":"2"}`:                               "is damaged",
			`{"format":-1}`:                                "is damaged",
			`{}`:                                           "is damaged",
			``:                                             "is damaged",
		} {
			dir := t.TempDir()
			path := filepath.Join(dir, file)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
			err := datadir.Check(dir)
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), path+" "+want) {
				t.Errorf("%s with %s: %v, want %q", file, text, err, want)
			}
			if errors.Is(err, datadir.ErrNewer) != strings.Contains(want, "format 3") {
				t.Errorf("%s with %s: wrong kind of error: %v", file, text, err)
			}
		}
	}
}

func TestMarkerSurvivesDataDirectoryMove(t *testing.T) {
	root := t.TempDir()
	for i, store := range []struct{ before, after string }{{"a/inside", "b/inside"}, {"outside", "outside"}} {
		root := filepath.Join(root, strings.Repeat("x", i+1))
		from, to := filepath.Join(root, "a"), filepath.Join(root, "b")
		if err := errors.Join(datadir.WriteMarker(from, filepath.Join(root, store.before)), os.Rename(from, to)); err != nil {
			t.Fatal(err)
		}
		if got, err := datadir.LastStore(to); err != nil || got != filepath.Join(root, store.after) {
			t.Errorf("store is %s, want %s: %v", got, store.after, err)
		}
	}
}
