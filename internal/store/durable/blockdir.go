package durable

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The names that nats-server gives to a stream's files.
const (
	blocksDir   = "msgs"
	blockSuffix = ".blk"
	keySuffix   = ".key" // only with encryption
)

// blockDir finds the blocks that a stream adds. Their numbers rise, but can have gaps: a block is
// removed with its last message.
type blockDir struct {
	path    string
	info    fs.FileInfo
	watcher *watcher // nil if the system has none; listing a full store takes milliseconds
	last    int      // the highest number so far
}

func openBlockDir(path string) (*blockDir, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	d := &blockDir{path: path, info: info, watcher: newWatcher(path)}
	blocks, err := d.list()
	if err != nil {
		d.close()
		return nil, err
	}
	d.last = highest(blocks)
	return d, nil
}

func (d *blockDir) close() {
	if d.watcher != nil {
		d.watcher.close()
	}
}

// advance returns the blocks that were added since the previous call. If ok is false, the
// directory was replaced, or they are unknown for another reason.
func (d *blockDir) advance() (added []int, ok bool) {
	if info, err := os.Stat(d.path); err != nil || !os.SameFile(info, d.info) {
		return nil, false
	}
	if d.watcher != nil {
		var names []string
		names, ok = d.watcher.created()
		added = blockNumbers(names)
	} else {
		added, _ = d.list()
		ok = highest(added) >= d.last
	}
	added = slices.DeleteFunc(added, func(n int) bool { return n <= d.last })
	d.last = max(d.last, highest(added))
	return added, ok
}

func (d *blockDir) list() ([]int, error) {
	dir, err := os.Open(d.path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	if err != nil {
		return nil, err
	}
	return blockNumbers(names), nil
}

func (d *blockDir) file(block int, suffix string) string {
	return filepath.Join(d.path, strconv.Itoa(block)+suffix)
}

func blockNumbers(names []string) (blocks []int) {
	for _, name := range names {
		digits, isBlock := strings.CutSuffix(name, blockSuffix)
		if n, err := strconv.Atoi(digits); isBlock && err == nil {
			blocks = append(blocks, n)
		}
	}
	return blocks
}

func highest(blocks []int) int {
	if len(blocks) == 0 {
		return 0
	}
	return slices.Max(blocks)
}
