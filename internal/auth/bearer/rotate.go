package bearer

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// builtInToken is the state of a built-in key's token. Its generation is the higher of the one
// in the shared bucket and the one in this node's token file. Including the file keeps an empty
// store or an old backup from reviving a rotated token.
type builtInToken struct {
	minGeneration atomic.Uint64                // the highest generation seen
	derived       atomic.Pointer[derivedToken] // cache
	writtenHash   string                       // hash of the token last handled by updateFiles; guarded by filesMu
}

type derivedToken struct {
	generation  uint64
	token, hash string
}

var errUnreadable = errors.New("the stored token generation cannot be read")

// current returns the valid token of a built-in key.
func (a *Authenticator) current(name keyring.Name) (*derivedToken, error) {
	b := a.builtIn[name]
	stored, ok := a.ring.Generation(name)
	if !ok {
		return nil, errUnreadable
	}
	generation := b.raiseGeneration(stored)
	if d := b.derived.Load(); d != nil && d.generation == generation {
		return d, nil
	}
	token, err := a.opts.Keys.Token(string(name), generation)
	if err != nil {
		return nil, err
	}
	d := &derivedToken{generation, token, keys.HashToken(token)}
	b.derived.Store(d)
	return d, nil
}

// raiseGeneration records a generation and returns the highest one seen.
func (b *builtInToken) raiseGeneration(generation uint64) uint64 {
	for {
		floor := b.minGeneration.Load()
		if generation <= floor || b.minGeneration.CompareAndSwap(floor, generation) {
			return max(floor, generation)
		}
	}
}

// Start reads the token files and writes those that are missing or outdated. Call it after
// the ring has started. It fails if a token file is accessible to every user.
func (a *Authenticator) Start(ctx context.Context) error {
	for name, b := range a.builtIn {
		for _, dir := range []string{a.opts.ReadOnlyDir, a.opts.Dir} {
			if dir == "" {
				continue
			}
			token, err := keys.ReadToken(dir, string(name))
			if modeErr := (*safefile.InsecureModeError)(nil); errors.As(err, &modeErr) {
				return err
			}
			if generation, ok := a.opts.Keys.TokenGeneration(string(name), token); ok {
				b.raiseGeneration(generation)
			} else if !errors.Is(err, os.ErrNotExist) {
				a.opts.Logger.Warn("token file does not match its key and is not accepted; tokens are derived from the .nk files", "file", keys.TokenFile(dir, string(name)))
			}
		}
		floor := b.minGeneration.Load()
		if stored, _ := a.ring.Generation(name); floor > stored {
			if _, err := a.ring.RaiseGeneration(ctx, name, func(uint64) uint64 { return floor }); err != nil {
				a.opts.Logger.Warn("failed to share a rotated token with other nodes", "key", string(name), "error", err)
			}
		}
	}
	a.filesMu.Lock()
	a.started = true
	a.filesMu.Unlock()
	a.updateFiles()
	return nil
}

// updateFiles writes the token files that are not current. The server does not need them,
// and the directory may be read-only, so a failure is only logged.
func (a *Authenticator) updateFiles() {
	a.filesMu.Lock()
	defer a.filesMu.Unlock()
	if !a.started {
		return
	}
	for name, b := range a.builtIn {
		d, err := a.current(name)
		if err != nil {
			a.opts.Logger.Error("built-in token is unavailable; run statuswire key rotate", "key", string(name), "error", err)
			continue
		}
		if b.writtenHash == d.hash {
			continue
		}
		b.writtenHash = d.hash
		if err := a.updateFile(string(name), d.token); err != nil {
			a.opts.Logger.Warn("failed to write a token file; statuswire key rotate prints a valid token", "file", keys.TokenFile(a.opts.Dir, string(name)), "error", err)
		}
	}
}

func (a *Authenticator) updateFile(name, token string) error {
	local, localErr := keys.ReadToken(a.opts.Dir, name)
	if dir := a.opts.ReadOnlyDir; dir != "" {
		mounted, err := keys.ReadToken(dir, name)
		if mounted == token && errors.Is(localErr, os.ErrNotExist) {
			return nil
		}
		if mounted != token && err == nil {
			a.opts.Logger.Warn("token file in the read-only keys directory is outdated; replace it with the current one", "file", keys.TokenFile(dir, name), "current", keys.TokenFile(a.opts.Dir, name))
		}
	}
	if local == token {
		return nil
	}
	return keys.WriteToken(a.opts.Dir, name, token)
}

// Rotate replaces the token of a built-in or named key on all nodes, and returns the new
// one. Errors are those of package keyring.
func (a *Authenticator) Rotate(ctx context.Context, name keyring.Name) (keyring.Key, string, error) {
	b := a.builtIn[name]
	if b == nil {
		token := keys.NewToken(string(name))
		key, err := a.ring.SetTokenHash(ctx, name, keys.HashToken(token))
		return key, token, err
	}
	// Base the generation on the clock, so that none is issued twice even if all state was
	// lost.
	generation, err := a.ring.RaiseGeneration(ctx, name, func(stored uint64) uint64 {
		return max(b.raiseGeneration(stored)+1, uint64(time.Now().UnixMilli()))
	})
	if err != nil {
		return keyring.Key{}, "", err
	}
	a.updateFiles()
	token, err := a.opts.Keys.Token(string(name), generation)
	return keyring.Key{Name: name, Role: keyring.Role(name)}, token, err
}
