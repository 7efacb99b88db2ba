package filestore

import (
	"reflect"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// To read or remove one message, the server loads its whole block with the stream locked. It chooses
// blocks of 8 MiB, and has no setting for that. It uses the size only to decide when the next block
// begins, so the size can change at any time, and every version reads the result. See ADR 0047.

// blocksPerSize is how many blocks a stream has before it gets larger ones. Each block is a file,
// and the server visits all of them at every sync.
const blocksPerSize = 8192

// blockSizes are the sizes of the server's pooled buffers.
var blockSizes = [...]uint64{256 << 10, 1 << 20, 4 << 20, 8 << 20}

func nextBlockSize(blocks int) uint64 {
	return blockSizes[min(blocks/blocksPerSize, len(blockSizes)-1)]
}

// setBlockSize needs canSetBlockSize.
func setBlockSize(store server.StreamStore) {
	fs := reflect.ValueOf(store)
	mu := fieldAs[sync.RWMutex](fs, "mu")
	config := fieldAs[server.FileStoreConfig](fs, "fcfg")
	blocks := field(fs, "blks")
	mu.RLock()
	current := config.BlockSize
	wanted := nextBlockSize(blocks.Len())
	mu.RUnlock()
	if current != wanted {
		mu.Lock()
		defer mu.Unlock()
		config.BlockSize = wanted
	}
}
