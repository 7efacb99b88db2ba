package engine

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

// If nats-server 2.15.3 cannot read the key file of a block, it overwrites the file with a new key.
// At its next read of the block it logs a warning, then truncates the block as corrupt
// (loadEncryptionForMsgBlock in filestore.go). That warning is the chance to save both files.

// heldSuffix marks a block and its key that are hidden from a server that has the wrong key.
const heldSuffix = ".held"

// blockKey is the key file of an encrypted block, as it was before the server started.
type blockKey struct {
	store     fileStore
	block     string // path without a suffix
	key, head []byte
}

func (s fileStore) readBlockKeys() (all []blockKey, err error) {
	blocks, err := s.blocks(".key")
	if err != nil {
		return nil, err
	}
	for _, block := range blocks {
		key, errKey := os.ReadFile(block + ".key")
		head, errHead := readHead(block + ".blk")
		if err := errors.Join(errKey, ignoreMissing(errHead)); err != nil {
			return nil, err
		}
		if len(head) > 0 {
			all = append(all, blockKey{s, block, key, head})
		}
	}
	return all, nil
}

// rescue restores the key file if it may have been overwritten, and then returns an error. With
// hide, it also moves the block out of the server's reach until releaseHeldBlocks.
func (b blockKey) rescue(hide bool) error {
	if key, _ := os.ReadFile(b.block + ".key"); bytes.Equal(key, b.key) {
		return nil
	}
	if head, _ := readHead(b.block + ".blk"); !bytes.Equal(head, b.head) {
		return nil // the block was deleted, converted or created again
	}
	err := datadir.ReplaceFile(b.block+".key", b.key)
	if hide && !b.store.raft { // the leader refills a Raft log, so its old block must not be restored
		err = errors.Join(err, datadir.ReplaceFile(b.block+".key"+heldSuffix, b.key), datadir.Rename(b.block+".blk", b.block+".blk"+heldSuffix))
	}
	return errors.Join(fmt.Errorf("failed to read %s.key", b.block), err)
}

// releaseHeldBlocks moves hidden blocks back, and removes the index, which lists them as lost.
// No server may be running.
func (s fileStore) releaseHeldBlocks() error {
	for _, suffix := range []string{".key", ".blk"} {
		blocks, err := s.blocks(suffix + heldSuffix)
		if err != nil {
			return err
		}
		for _, block := range blocks {
			if err := ignoreMissing(os.Remove(filepath.Join(filepath.Dir(block), "index.db"))); err != nil {
				return err
			}
			if err := datadir.Rename(block+suffix+heldSuffix, block+suffix); err != nil {
				return err
			}
		}
	}
	return nil
}
