package datalock

import (
	"errors"
	"os"
	"path/filepath"
	"time"
)

// IsLocked reports whether a server has locked the directory. It creates nothing: the error
// wraps fs.ErrNotExist if no server has ever used the directory.
func IsLocked(dir string) (bool, error) {
	file, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer file.Close()
	if err = lockFile(file); errors.Is(err, errLocked) {
		return true, nil
	}
	return false, err
}

// lockAfterProbe retries briefly, because IsLocked takes the lock for a moment.
func lockAfterProbe(file *os.File) error {
	err := lockFile(file)
	for try := 0; try < 10 && errors.Is(err, errLocked); try++ {
		time.Sleep(20 * time.Millisecond)
		err = lockFile(file)
	}
	return err
}
