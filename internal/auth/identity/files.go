package identity

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/platform/textenc"
)

// keyReader reads the keys in a file that match one of the algorithms.
type keyReader func(path string, algorithms []jwk.Algorithm) ([]*jwk.Key, error)

// ReadSecret reads a shared secret from a file. The secret is the file's text without
// surrounding white space, and must be long enough for each symmetric algorithm. If the raw
// bytes differ from that (a byte order mark, UTF-16, a blank first line), they are returned as
// a second key, because an application that reads the same file may sign with either.
func ReadSecret(path string, algorithms []jwk.Algorithm) ([]*jwk.Key, error) {
	secret, raw, err := readSecretFile(path)
	if err != nil {
		return nil, err
	}
	k, err := jwk.NewSecretKey(secret, algorithms...)
	if err != nil {
		return nil, fmt.Errorf("the file's %w", err)
	}
	all := []*jwk.Key{k}
	if asBytes, err := jwk.NewSecretKey(raw, algorithms...); err == nil && !asBytes.Equal(k) {
		all = append(all, asBytes)
	}
	return all, nil
}

// readSecretFile returns the file's trimmed text, and its bytes without white space at the end.
func readSecretFile(path string) (secret, raw []byte, err error) {
	const space = " \t\r\n"
	raw, err = safefile.ReadSharedSecretBytes(path, "write the secret there or remove the setting")
	if err != nil {
		return nil, nil, err
	}
	secret, err = textenc.Decode(raw)
	// Random bytes can begin like UTF-16, but have hardly any zeros.
	mayBeRandom := !utf8.Valid(raw) && bytes.Count(raw, []byte{0}) < len(raw)/4
	if mayBeRandom && (err != nil || len(secret) < jwk.HS256.MinSecretBytes()) {
		secret = raw
		err = nil
	}
	if err != nil {
		return nil, nil, err
	}
	raw = bytes.TrimRight(raw, space)
	secret = bytes.TrimRight(secret, space)
	if utf8.Valid(secret) {
		secret = bytes.TrimLeft(secret, space)
	}
	return secret, raw, nil
}

// inlineKeys returns the key of Issuer.Secret. If a byte order mark or white space surrounds it, the
// second key is without that, which is how the libraries sign with the same value.
func inlineKeys(secret []byte, algorithms []jwk.Algorithm) ([]*jwk.Key, error) {
	k, err := jwk.NewSecretKey(secret, algorithms...)
	if err != nil {
		return nil, err
	}
	all := []*jwk.Key{k}
	text := []byte(textenc.TrimSecret(string(secret)))
	if trimmed, err := jwk.NewSecretKey(text, algorithms...); err == nil && !trimmed.Equal(k) {
		all = append(all, trimmed)
	}
	return all, nil
}

// ReadPublicKeys reads PEM public keys from a file. It skips keys that match none of the
// algorithms, and fails if none remain.
func ReadPublicKeys(path string, algorithms []jwk.Algorithm) ([]*jwk.Key, error) {
	text, err := safefile.ReadTrustedFile(path)
	var modeErr *safefile.InsecureModeError
	switch {
	case errors.As(err, &modeErr):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("it cannot be read (%w): write the public key there or remove the setting", safefile.PathCause(err))
	}
	all, err := jwk.ParsePEM(text)
	if err != nil {
		return nil, fmt.Errorf("the file's %w", err)
	}
	usable := jwk.FilterByAlgorithm(all, algorithms)
	if len(usable) == 0 {
		return nil, fmt.Errorf("the file's key supports %v, but none of these is listed in algorithms", all[0].Algorithms())
	}
	return usable, nil
}

// fileSource holds the keys from one file.
type fileSource struct {
	keySource
	path string
	file *safefile.Watcher
	read func() ([]*jwk.Key, error)
	log  *slog.Logger
}

func (is *issuer) addFile(path string, read keyReader, opts Options) error {
	f := &fileSource{path: path, file: safefile.NewWatcher(path), read: func() ([]*jwk.Key, error) { return read(path, is.algorithms) }, log: opts.Logger}
	all, err := f.read()
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	f.replace(all)
	is.files = append(is.files, f)
	is.sources = append(is.sources, &f.keySource)
	return nil
}

// watch polls the key files until ctx is done.
func (is *issuer) watch(ctx context.Context) {
	for pause.For(ctx.Done(), safefile.PollInterval) {
		for _, f := range is.files {
			f.reloadIfChanged(is)
		}
	}
}

// reloadIfChanged reloads the keys if the file has changed.
func (f *fileSource) reloadIfChanged(is *issuer) {
	var all []*jwk.Key
	change, err := f.file.Poll(func() (err error) {
		all, err = f.read()
		return err
	})
	switch change {
	case safefile.Unchanged:
		return
	case safefile.Missing:
		f.handleMissing(is)
		return
	}
	if err != nil {
		f.log.Error("changed token key file is invalid; keeping its previous keys", "file", f.path, "error", err)
		return
	}
	added, removed := f.replace(all)
	f.log.Info("reloaded a token key file", "file", f.path, "new keys", added, "ended keys", removed)
}

// handleMissing removes the keys of a deleted file, unless that would leave the issuer without
// any keys.
func (f *fileSource) handleMissing(is *issuer) {
	for _, other := range is.sources {
		if other != &f.keySource && len(other.keys()) > 0 {
			_, removed := f.replace(nil)
			f.log.Warn("token key file is missing; its keys are no longer accepted: remove it from the settings before the next start", "file", f.path, "ended keys", removed)
			return
		}
	}
	f.log.Error("the issuer's only token key file is missing; keeping its keys until restart", "file", f.path)
}
