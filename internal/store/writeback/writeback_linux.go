package writeback

import (
	"os"

	"golang.org/x/sys/unix"
)

const supported = true

// startWriting starts to write a range of a file to disk; 0 bytes means the rest of the file. It
// does not wait for the result, so a write error is still reported to the server's own sync.
func startWriting(path string, offset, bytes int64) {
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer file.Close()
	_ = unix.SyncFileRange(int(file.Fd()), offset, bytes, unix.SYNC_FILE_RANGE_WRITE)
}
