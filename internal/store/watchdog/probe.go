package watchdog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// probeFile is the file that is written in the store directory before a restart.
const probeFile = "probe.tmp"

// errOtherVolume prevents a restart when the data probably still exists on an unmounted volume,
// and new empty streams would hide that.
var errOtherVolume = errors.New("the stream directory is empty and on a different volume than at startup: mount the original volume again, or restart to use the new one")

// probe checks that the given number of bytes can be written and synced in dir, and that the
// given number of files can be open at once. It removes its file afterwards.
func probe(dir, name string, bytes int64, files int) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	path := filepath.Join(dir, name)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(path)) }()
	if err := fill(f, bytes); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return openConcurrently(path, files-1)
}

// fill writes nonzero bytes, which a file system cannot store as a sparse file.
func fill(f *os.File, bytes int64) error {
	block := make([]byte, min(bytes, 64<<10))
	for i := range block {
		block[i] = byte(i) | 1
	}
	for bytes > 0 {
		n, err := f.Write(block[:min(bytes, int64(len(block)))])
		if err != nil {
			return err
		}
		bytes -= int64(n)
	}
	return nil
}

func openConcurrently(path string, files int) error {
	var open []*os.File
	defer func() {
		for _, f := range open {
			_ = f.Close()
		}
	}()
	for i := range files {
		f, err := os.Open(path)
		if err != nil {
			return fmt.Errorf("after %d files: %w", i, err)
		}
		open = append(open, f)
	}
	return nil
}
