package backup

import (
	"fmt"

	"github.com/statuswire/statuswire/internal/platform/diskspace"
)

// minFreeBytes is the disk space to leave free, because a full disk stops all publishing.
const minFreeBytes = 256 << 20

// checkFreeSpace returns an error if the disk of dir lacks space for the given number of bytes.
func checkFreeSpace(dir string, bytes int64) error {
	space, known := diskspace.Of(dir)
	if known && space.Free < bytes+minFreeBytes {
		return fmt.Errorf("the disk of %s has %d MiB free, and %d MiB are needed: nothing was changed", dir, space.Free>>20, (bytes+minFreeBytes)>>20)
	}
	return nil
}
