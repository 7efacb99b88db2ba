package engine

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

// With `key` in the jetstream block, each stream, message block and consumer has a key file: a
// nonce, and its own key encrypted with HMAC-SHA256(key, account + context). When a stream
// moves to another account, its key files must be re-encrypted, but its messages stay
// unchanged. nats-server has no API for that.

// encryptedForStatus reports whether a stream in account STATE still has the key of STATUS.
func (f storeDir) encryptedForStatus(stream string) (bool, error) {
	text, err := os.ReadFile(filepath.Join(f.streamDir(f.State, stream), server.JetStreamMetaFileKey))
	return err == nil && f.resealForState(text, stream) != nil, ignoreMissing(err)
}

// rekey re-encrypts a stream's key files for account STATE. The stream's own key file comes
// last, because encryptedForStatus checks that one.
func (f storeDir) rekey(stream string) error {
	dir := f.streamDir(f.State, stream)
	for _, kind := range []struct {
		dir     string
		keyFile func(entry string) (path, context string) // "" if the entry has no key file
	}{
		{"msgs", func(entry string) (string, string) {
			if block, ok := strings.CutSuffix(entry, ".key"); ok {
				return entry, stream + ":" + block
			}
			return "", ""
		}},
		{"obs", func(consumer string) (string, string) {
			return filepath.Join(consumer, server.JetStreamMetaFileKey), stream + "." + consumer
		}},
	} {
		entries, err := os.ReadDir(filepath.Join(dir, kind.dir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, entry := range entries {
			if path, context := kind.keyFile(entry.Name()); path != "" {
				if err := f.rekeyFile(filepath.Join(dir, kind.dir, path), context); err != nil {
					return err
				}
			}
		}
	}
	return f.rekeyFile(filepath.Join(dir, server.JetStreamMetaFileKey), stream)
}

// rekeyFile re-encrypts one key file, unless an interrupted migration has already done so.
func (f storeDir) rekeyFile(path, context string) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if text = f.resealForState(text, context); text == nil {
		return nil
	}
	return datadir.ReplaceFile(path, text)
}

// resealForState re-encrypts a key file of account STATUS for account STATE with the current
// key. It returns nil if the file does not belong to STATUS.
func (f storeDir) resealForState(text []byte, context string) []byte {
	if f.Key == "" {
		return nil
	}
	for _, key := range []string{f.Key, f.PreviousKey} {
		if moved, _ := reseal(text, deriveKey(key, f.Status+context), deriveKey(f.Key, f.State+context)); moved != nil {
			return moved
		}
	}
	return nil
}

func deriveKey(key, context string) []byte {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(context))
	return mac.Sum(nil)
}

func newAES(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithNonceSize(block, block.BlockSize())
}
