package backup

import "fmt"

// spare is what is to stay free on the disk: a full one stops everybody's statuses.
const minFreeBytes = 256 << 20

// roomFor is an error when the folder's disk has no room for so many bytes.
func checkFreeSpace(dir string, bytes int64) error {
	free, known := freeBytes(dir)
	if known && free < bytes+minFreeBytes {
		return fmt.Errorf("the disk of %s has %d MiB free, and %d MiB are needed: nothing was changed", dir, free>>20, (bytes+minFreeBytes)>>20)
	}
	return nil
}
