//go:build unix

package diskspace

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Types of file systems on Linux. ext4 keeps blocks for root, also below a container's overlay.
const (
	extMagic     = 0xEF53
	overlayMagic = 0x794C7630
)

// Of returns the space of the file system that holds dir. Some network file systems do not know theirs.
func Of(dir string) (s Space, known bool) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil || fs.Blocks == 0 {
		return Space{}, false
	}
	free := int64(fs.Bavail)
	keepsBlocksForRoot := runtime.GOOS == "linux" && (fs.Type == extMagic || fs.Type == overlayMagic)
	if keepsBlocksForRoot && os.Geteuid() == 0 {
		free = int64(fs.Bfree)
	}
	return Space{Size: int64(fs.Blocks) * int64(fs.Bsize), Free: free * int64(fs.Bsize)}, true
}
