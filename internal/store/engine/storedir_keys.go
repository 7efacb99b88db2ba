package engine

import (
	"crypto/cipher"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

// minKeyFileBytes is the size below which nats-server treats a key file as a torn write.
const minKeyFileBytes = 64

var ciphers = map[server.StoreCipher]func([]byte) (cipher.AEAD, error){server.ChaCha: chacha20poly1305.NewX, server.AES: newAES}

// fileStore is the directory of one stream or Raft log.
type fileStore struct {
	dir, account, name string
	raft               bool
}

// fileStores lists the streams of all accounts, and the Raft logs.
func (f storeDir) fileStores() (all []fileStore, err error) {
	if f.Edge {
		return nil, nil
	}
	accounts, err := subdirectories(filepath.Join(f.Dir, server.JetStreamStoreDir))
	if err != nil {
		return nil, err
	}
	for _, account := range accounts {
		parent := f.streamsDir(account)
		if account == f.System {
			parent = f.raftDir()
		}
		names, err := subdirectories(parent)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			all = append(all, fileStore{filepath.Join(parent, name), account, name, account == f.System})
		}
	}
	return all, nil
}

// subdirectories omits deleted streams, whose names begin with a dot, and the lost+found of a
// mounted volume.
func subdirectories(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if name := entry.Name(); !entry.Type().IsRegular() && name[0] != '.' && name != "lost+found" {
			names = append(names, name)
		}
	}
	return names, ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// blocks returns the paths of the files in the block directory that have the suffix, with the
// suffix removed.
func (s fileStore) blocks(suffix string) (paths []string, err error) {
	dir := filepath.Join(s.dir, "msgs")
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if number, ok := strings.CutSuffix(entry.Name(), suffix); ok {
			paths = append(paths, filepath.Join(dir, number))
		}
	}
	return paths, ignoreMissing(err)
}

// readHead returns the first bytes of a file, enough to tell encrypted blocks apart.
func readHead(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, 32))
}

// keyFile is a key file as described in storedir_rekey.go.
type keyFile struct {
	path        string
	size        int  // 0 if it is missing
	decryptable bool // with the current or the previous key
	cipher      server.StoreCipher
	rotated     []byte // its content under the current key; nil unless the previous key decrypts it
}

// readKey reads the key file of a store (suffix ""), a block (":1") or a consumer (".name").
func (f storeDir) readKey(s fileStore, path, suffix string) (keyFile, error) {
	context := s.account + s.name + suffix
	if s.raft {
		context = s.name + s.name + suffix
	}
	text, err := os.ReadFile(path)
	k := keyFile{path: path, size: len(text)}
	if err != nil {
		return k, ignoreMissing(err)
	}
	if same, kind := reseal(text, deriveKey(f.Key, context), deriveKey(f.Key, context)); same != nil {
		k.decryptable = true
		k.cipher = kind
		return k, nil
	}
	k.rotated, k.cipher = reseal(text, deriveKey(f.PreviousKey, context), deriveKey(f.Key, context))
	k.decryptable = k.rotated != nil
	return k, nil
}

// reseal re-encrypts a key file with toKey, or returns nil if fromKey does not decrypt it. The
// cipher and nonce must not change, because the messages are encrypted with them too.
func reseal(text, fromKey, toKey []byte) ([]byte, server.StoreCipher) {
	for kind, newCipher := range ciphers {
		from, errFrom := newCipher(fromKey)
		to, errTo := newCipher(toKey)
		if errFrom != nil || errTo != nil || len(text) < from.NonceSize() {
			continue // a cipher that FIPS mode forbids, or a damaged file
		}
		nonce := text[:from.NonceSize()]
		sealed := text[from.NonceSize():]
		if own, err := from.Open(nil, nonce, sealed, nil); err == nil {
			return to.Seal(slices.Clone(nonce), nonce, own, nil), kind
		}
	}
	return nil, server.NoCipher
}

// keyChanges lists the file changes that ApplyKey must make.
type keyChanges struct {
	keys          []keyFile
	undecryptable string // a block's key file that no configured key decrypts
}

// ApplyKey prepares the files for a new encryption key or cipher. It must run before the server.
//
// nats-server 2.15.4 does not apply the previous key to consumers and Raft logs, and overwrites a
// block's key before it rewrites the block. So key files are resealed here, each atomically.
func (f storeDir) ApplyKey(stores []fileStore) error {
	if f.Key == "" {
		return nil
	}
	var changes keyChanges
	for _, s := range stores {
		if err := f.planKeyChanges(s, &changes); err != nil {
			return accessError(f.Dir, err)
		}
	}
	if changes.undecryptable != "" { // nats-server would delete the block
		return fmt.Errorf("%s is damaged, or %w", changes.undecryptable, errWrongKey)
	}
	for _, k := range changes.keys {
		if k.rotated == nil {
			continue
		}
		if err := datadir.ReplaceFile(k.path, k.rotated); err != nil {
			return fmt.Errorf("cannot rotate the encryption key; start again with both keys to continue: %w", err)
		}
	}
	return nil
}

func (f storeDir) planKeyChanges(s fileStore, changes *keyChanges) error {
	meta, err := f.readKey(s, filepath.Join(s.dir, server.JetStreamMetaFileKey), "")
	if err != nil {
		return err
	}
	if meta.size > 0 && !meta.decryptable {
		return nil // nats-server reports such a store and leaves it alone
	}
	blocks, err := s.blocks(".blk")
	if err != nil {
		return err
	}
	for _, block := range blocks {
		k, errKey := f.readKey(s, block+".key", ":"+filepath.Base(block))
		head, errHead := readHead(block + ".blk")
		switch err := errors.Join(errKey, errHead); {
		case err != nil:
			return err
		case !k.decryptable && k.size >= minKeyFileBytes && len(head) > 0:
			changes.undecryptable = k.path
		}
		changes.keys = append(changes.keys, k)
	}
	consumers, err := subdirectories(filepath.Join(s.dir, "obs"))
	if err != nil {
		return err
	}
	for _, name := range consumers {
		k, err := f.readKey(s, filepath.Join(s.dir, "obs", name, server.JetStreamMetaFileKey), "."+name)
		if err != nil {
			return err
		}
		changes.keys = append(changes.keys, k)
	}
	changes.keys = append(changes.keys, meta)
	return nil
}
