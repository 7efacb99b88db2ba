//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// cacheVersion must change when an entry is built in a different way, because clones of any
// age share the cache.
const cacheVersion = "v3"

// cacheRoot returns the cache directory for release builds. It is outside the clone, so that a
// fresh clone can reuse it, and so that the Go build cache, whose keys include source paths,
// also applies to the releases.
func cacheRoot(t testing.TB) string {
	t.Helper()
	dir, err := os.UserCacheDir()
	if err != nil { // no home directory
		dir = filepath.Join(repoRoot(t), ".tools")
	}
	return filepath.Join(dir, "statuswire", "compat", cacheVersion)
}

// cacheLocks has a *sync.Mutex for each path in the cache, held while it is built.
var cacheLocks sync.Map

// cached returns the path of a file or directory in the release's cache. If it is missing,
// build creates it at a temporary path, so an interrupted run leaves nothing half built.
func (r *release) cached(t testing.TB, name string, build func(path string) error) string {
	t.Helper()
	dir := filepath.Join(cacheRoot(t), r.Commit)
	path := filepath.Join(dir, name)
	lock, _ := cacheLocks.LoadOrStore(path, new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	defer lock.(*sync.Mutex).Unlock()
	if _, err := os.Stat(path); err == nil {
		return path
	}
	testkit.Must(t, os.MkdirAll(dir, 0o755))
	tmp, err := os.MkdirTemp(dir, "tmp-")
	testkit.Must(t, err)
	defer os.RemoveAll(tmp)
	if err := build(filepath.Join(tmp, name)); err != nil {
		t.Fatalf("release %s: cannot build %s: %v", r.Name, name, err)
	}
	if err := os.Rename(filepath.Join(tmp, name), path); err != nil {
		if _, missing := os.Stat(path); missing != nil { // otherwise a concurrent run has created it
			t.Fatal(err)
		}
	}
	return path
}
