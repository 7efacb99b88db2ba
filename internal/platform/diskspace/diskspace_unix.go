//go:build unix

package diskspace

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// extMagic is the type of ext2, ext3 and ext4 on Linux.
const extMagic = 0xEF53

// Of returns the space of the file system that holds dir. Some network file systems do not know theirs.
func Of(dir string) (s Space, known bool) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil || fs.Blocks == 0 {
		return Space{}, false
	}
	free := int64(fs.Bavail)
	if runtime.GOOS == "linux" && fs.Type == extMagic && os.Geteuid() == 0 { // it keeps blocks for root
		free = int64(fs.Bfree)
	}
	return Space{Size: int64(fs.Blocks) * int64(fs.Bsize), Free: free * int64(fs.Bsize)}, true
}
