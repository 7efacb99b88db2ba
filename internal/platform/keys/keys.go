// Package keys manages the seeds and the token secret of an installation in DIR/keys. They are
// generated on the first start. Errors name the file and never contain a seed.
//
//	service.nk     user key for publishing services (account STATUS)
//	operator.nk    user key for the statuswire and nats CLIs (account OPS)
//	system.nk      user key for NATS server reports (account OPS)
//	issuer.nk      account key that signs the auth callout's grants
//	xkey.nk        curve key that encrypts callout requests in a cluster
//	NAME.nk        user key from `statuswire key create NAME`
//	token.secret   HMAC secret for development tokens (statuswire token)
package keys

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// MinTokenSecretBytes is the minimum length of a token secret: the output size of SHA-256 (RFC
// 7518 section 3.2).
const MinTokenSecretBytes = 32

// Set holds the built-in keys from DIR/keys. The key pairs are safe for concurrent use.
type Set struct {
	Service  nkeys.KeyPair // user key, pub on status.*.*
	Operator nkeys.KeyPair // user key, nats CLI and admin commands
	System   nkeys.KeyPair // user key in the system account, reports only
	Issuer   nkeys.KeyPair // account key, signs grants
	XKey     nkeys.KeyPair // curve key, encrypts callout requests

	// TokenSecret is the text of token.secret without the newline. It is not decoded, so that
	// any JWT library can be given the same text.
	TokenSecret []byte
}

// File names in DIR/keys.
const (
	serviceFile  = "service.nk"
	operatorFile = "operator.nk"
	systemFile   = "system.nk"
	issuerFile   = "issuer.nk"
	xkeyFile     = "xkey.nk"
	secretFile   = "token.secret"
)

// Dir returns the keys directory inside the data directory.
func Dir(dataDir string) string { return filepath.Join(dataDir, "keys") }

// ServiceFile is the path of the service key in Location.
func ServiceFile(dataDir string) string { return filepath.Join(Location(dataDir), serviceFile) }

// OperatorFile is the path of the operator key in Location.
func OperatorFile(dataDir string) string { return filepath.Join(Location(dataDir), operatorFile) }

// SystemFile is the path of the system key in Location.
func SystemFile(dataDir string) string { return filepath.Join(Location(dataDir), systemFile) }

// Create reads the keys in dir and creates any that are missing, with mode 0700 for directories
// and 0600 for files. It rejects world-accessible files, keys of the wrong kind and a
// world-writable directory. It never replaces an existing file.
func Create(dir string) (*Set, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the keys directory: %w", err)
	}
	return readSet(dir, loadKey, loadSecret)
}

func readSet(dir string, keyFn func(string, nkeys.PrefixByte) (nkeys.KeyPair, error), secretFn func(string) ([]byte, error)) (*Set, error) {
	if err := safefile.CheckKeysDir(dir); err != nil {
		return nil, err
	}
	set := &Set{}
	for _, f := range []struct {
		name   string
		prefix nkeys.PrefixByte
		into   *nkeys.KeyPair
	}{
		{serviceFile, nkeys.PrefixByteUser, &set.Service},
		{operatorFile, nkeys.PrefixByteUser, &set.Operator},
		{systemFile, nkeys.PrefixByteUser, &set.System},
		{issuerFile, nkeys.PrefixByteAccount, &set.Issuer},
		{xkeyFile, nkeys.PrefixByteCurve, &set.XKey},
	} {
		kp, err := keyFn(filepath.Join(dir, f.name), f.prefix)
		if err != nil {
			return nil, err
		}
		*f.into = kp
	}
	secret, err := secretFn(filepath.Join(dir, secretFile))
	if err != nil {
		return nil, err
	}
	set.TokenSecret = secret
	return set, nil
}

// ReadOperator reads the operator key without creating it. If it is missing, the error says
// what to do.
func ReadOperator(dataDir string) (nkeys.KeyPair, error) {
	kp, err := readKey(OperatorFile(dataDir), nkeys.PrefixByteUser)
	return kp, hintMissing(dataDir, OperatorFile(dataDir), err)
}

// NamedFile returns the path of a named key's seed in the data directory.
func NamedFile(dataDir, name string) string { return filepath.Join(Dir(dataDir), name+".nk") }

// CreateNamed generates a user key, writes its seed to NamedFile with mode 0600, and returns
// it. If the file exists, it is left alone and the error wraps os.ErrExist.
func CreateNamed(dataDir, name string) (nkeys.KeyPair, error) {
	if err := makeDir(dataDir); err != nil {
		return nil, err
	}
	if err := safefile.CheckKeysDir(Dir(dataDir)); err != nil {
		return nil, err
	}
	kp, err := nkeys.CreateUser()
	if err != nil {
		return nil, fmt.Errorf("cannot generate a key: %w", err)
	}
	seed, err := kp.Seed()
	if err != nil {
		return nil, fmt.Errorf("cannot generate a key: %w", err)
	}
	return kp, writeNew(NamedFile(dataDir, name), seed)
}

// makeDir creates Dir, unless it exists.
func makeDir(dataDir string) error {
	if err := safefile.MkdirAll(dataDir, Dir(dataDir)); err != nil {
		return fmt.Errorf("cannot create the keys directory: %w", err)
	}
	return nil
}

// ReadNamed reads the seed of a named key without creating it.
func ReadNamed(dataDir, name string) (nkeys.KeyPair, error) {
	return readKey(NamedFile(dataDir, name), nkeys.PrefixByteUser)
}

// ReadTokenSecret reads the secret for development tokens without creating it. If it is
// missing, the error says what to do.
func ReadTokenSecret(dataDir string) ([]byte, error) {
	path := filepath.Join(Location(dataDir), secretFile)
	secret, err := readSecret(path)
	return secret, hintMissing(dataDir, path, err)
}

func hintMissing(dataDir, path string, err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return &MissingError{DataDir: dataDir, Path: path, err: err}
	}
	return err
}

func loadKey(path string, prefix nkeys.PrefixByte) (nkeys.KeyPair, error) {
	kp, err := readKey(path, prefix)
	if !errors.Is(err, os.ErrNotExist) {
		return kp, err
	}
	if kp, err = nkeys.CreatePair(prefix); err != nil {
		return nil, fmt.Errorf("cannot generate a key for %s: %w", path, err)
	}
	seed, err := kp.Seed()
	if err != nil {
		return nil, fmt.Errorf("cannot generate a key for %s: %w", path, err)
	}
	if err := writeIfAbsent(path, seed); err != nil {
		return nil, err
	}
	return readKey(path, prefix) // another process may have created it first
}

func readKey(path string, prefix nkeys.PrefixByte) (nkeys.KeyPair, error) {
	seed, err := readKeyFile(path)
	if err != nil {
		return nil, err
	}
	got, _, err := nkeys.DecodeSeed(seed)
	if err != nil {
		return nil, fmt.Errorf("%s holds no nkey seed: restore it, or move it away to get a new one", path)
	}
	if got != prefix {
		return nil, fmt.Errorf("%s holds a key of kind %s, it must be of kind %s", path, got, prefix)
	}
	kp, err := nkeys.FromSeed(seed)
	if err != nil {
		return nil, fmt.Errorf("%s holds no nkey seed: restore it, or move it away to get a new one", path)
	}
	return kp, nil
}

func loadSecret(path string) ([]byte, error) {
	secret, err := readSecret(path)
	if !errors.Is(err, os.ErrNotExist) {
		return secret, err
	}
	raw := make([]byte, MinTokenSecretBytes)
	if _, err := rand.Read(raw); err != nil {
		return nil, fmt.Errorf("cannot generate a secret for %s: %w", path, err)
	}
	secret = []byte(base64.RawURLEncoding.EncodeToString(raw))
	if err := writeIfAbsent(path, secret); err != nil {
		return nil, err
	}
	return readSecret(path) // another process may have created it first
}

func readSecret(path string) ([]byte, error) {
	secret, err := readKeyFile(path)
	if err != nil {
		return nil, err
	}
	if len(secret) < MinTokenSecretBytes {
		return nil, fmt.Errorf("%s is too short for a token secret: it has %d bytes, at least %d are needed", path, len(secret), MinTokenSecretBytes)
	}
	return secret, nil
}
