package keys

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// A bearer token is swk_<key name>_<40 bytes in base32>. The bytes of a named key's token are
// random. Those of a built-in key's token are a generation number and an HMAC of it under the
// key's seed, so nodes that share the seeds agree on the token without sharing another file.

// TokenPrefix starts every bearer token of a key.
const TokenPrefix = "swk_"

const (
	generationBytes = 8
	tokenBytes      = generationBytes + sha256.Size
	tokenChars      = tokenBytes * 8 / 5
	tokenAlphabet   = "abcdefghijklmnopqrstuvwxyz234567"
)

var tokenEncoding = base32.NewEncoding(tokenAlphabet).WithPadding(base32.NoPadding)

// TokenKeys lists the built-in keys that have a bearer token.
func TokenKeys() []string { return []string{"operator", "service"} }

// NewToken returns a random token for a named key.
func NewToken(name string) string {
	raw := make([]byte, tokenBytes)
	_, _ = rand.Read(raw) // never fails
	return formatToken(name, raw)
}

func formatToken(name string, raw []byte) string {
	return TokenPrefix + name + "_" + tokenEncoding.EncodeToString(raw)
}

// TokenName returns the key name in a token, or false if the token is malformed. The name is
// unverified input.
func TokenName(token string) (string, bool) {
	rest, ok := strings.CutPrefix(token, TokenPrefix)
	end := len(rest) - tokenChars - 1
	if !ok || end < 1 || rest[end] != '_' || strings.Trim(rest[end+1:], tokenAlphabet) != "" {
		return "", false
	}
	return rest[:end], true
}

// HashToken returns the SHA-256 of a token in hexadecimal. Tokens have at least 256 random
// bits, so a salt or a slow hash would add nothing.
func HashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// SameHash compares two results of HashToken in constant time.
func SameHash(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// Token returns the token of one of TokenKeys. Generation 0 is the one before any rotation.
func (s *Set) Token(name string, generation uint64) (string, error) {
	pair := s.Service
	switch name {
	case "service":
	case "operator":
		pair = s.Operator
	default:
		return "", fmt.Errorf("%q is not a built-in key with a bearer token", name)
	}
	seed, err := pair.Seed()
	if err != nil {
		return "", fmt.Errorf("cannot derive the %s token: %w", name, err)
	}
	raw := binary.BigEndian.AppendUint64(nil, generation)
	mac := hmac.New(sha256.New, seed)
	mac.Write([]byte("statuswire bearer token " + name + " "))
	mac.Write(raw)
	return formatToken(name, mac.Sum(raw)), nil
}

// EmbeddedToken returns the token of the program that embeds the server. It is the key "service"
// with further rights, so it is derived from the issuer's seed, which only the nodes have. No file
// holds it.
func EmbeddedToken(s *Set) (string, error) {
	seed, err := s.Issuer.Seed()
	if err != nil {
		return "", fmt.Errorf("cannot derive the token of the embedding program: %w", err)
	}
	mac := hmac.New(sha256.New, seed)
	mac.Write([]byte("statuswire embedded token"))
	return formatToken("service", mac.Sum(make([]byte, generationBytes))), nil
}

// TokenGeneration returns the generation of a built-in key's token, or false if the token was
// not derived from that key.
func (s *Set) TokenGeneration(name, token string) (uint64, bool) {
	if _, ok := TokenName(token); !ok {
		return 0, false
	}
	raw, err := tokenEncoding.DecodeString(token[len(token)-tokenChars:])
	if err != nil {
		return 0, false
	}
	generation := binary.BigEndian.Uint64(raw)
	want, err := s.Token(name, generation)
	return generation, err == nil && SameHash(HashToken(want), HashToken(token))
}

// TokenFile is the path of a built-in key's token in a keys directory.
func TokenFile(keysDir, name string) string { return filepath.Join(keysDir, name+".token") }

// ReadToken reads TokenFile without its byte order mark and surrounding white space.
func ReadToken(keysDir, name string) (string, error) {
	text, err := readKeyFile(TokenFile(keysDir, name))
	return string(text), err
}

// WriteToken replaces TokenFile atomically, with mode 0600.
func WriteToken(keysDir, name, token string) error {
	if err := os.MkdirAll(keysDir, 0o700); err != nil {
		return fmt.Errorf("cannot create the keys directory: %w", err)
	}
	return writeViaTemp(TokenFile(keysDir, name), []byte(token), os.Rename)
}

// WriteMissingTokens writes the token files that a keys directory lacks.
func (s *Set) WriteMissingTokens(keysDir string) error {
	for _, name := range TokenKeys() {
		if _, err := os.Stat(TokenFile(keysDir, name)); !errors.Is(err, os.ErrNotExist) {
			continue
		}
		token, err := s.Token(name, 0)
		if err != nil {
			return err
		}
		if err := WriteToken(keysDir, name, token); err != nil {
			return err
		}
	}
	return nil
}
