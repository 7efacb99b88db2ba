package durable

import (
	"io/fs"
	"os"
	"runtime"
)

// openBlock is a block that is synced often. It keeps its descriptor, so that a process that has none left
// can still sync it.
type openBlock struct {
	path string
	info fs.FileInfo
	file *os.File // nil on Windows, which cannot remove an open file
}

// openWrittenBlock returns nil if the block is gone, or is empty and so may still get its key.
func openWrittenBlock(path string) *openBlock {
	info, err := os.Stat(path)
	if err != nil || info.Size() == 0 {
		return nil
	}
	b := &openBlock{path: path, info: info}
	if runtime.GOOS != "windows" {
		if b.file, err = os.Open(path); err != nil {
			return nil
		}
	}
	return b
}

// isCurrent is false once the block was rewritten or removed.
func (b *openBlock) isCurrent() bool {
	info, err := os.Stat(b.path)
	return err == nil && os.SameFile(info, b.info)
}

func (b *openBlock) sync() error {
	if b.file == nil {
		return syncAll(map[string]bool{b.path: true})
	}
	return b.file.Sync()
}

func (b *openBlock) close() {
	if b.file != nil {
		_ = b.file.Close()
	}
}
