package jwk

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"fmt"
	"math"
	"slices"
)

// Allowed RSA key sizes, in bits. RFC 7518 section 3.3 requires the minimum; the maximum limits
// the cost of verification.
const (
	MinRSABits = 2048
	MaxRSABits = 8192
)

// Key verifies signatures. It is immutable and safe for concurrent use.
type Key struct {
	id         string
	algorithms []Algorithm
	material   any // the key in the form that golang-jwt expects
}

// ID returns the key's kid, or "" if it has none.
func (k *Key) ID() string { return k.id }

// Algorithms returns the algorithms that the key supports. There is at least one.
func (k *Key) Algorithms() []Algorithm { return slices.Clone(k.algorithms) }

// Supports reports whether the key can be used with the algorithm.
func (k *Key) Supports(a Algorithm) bool { return slices.Contains(k.algorithms, Canonical(a)) }

// Verify reports whether signature is a valid signature of signed with algorithm a.
func (k *Key) Verify(a Algorithm, signed string, signature []byte) bool {
	return k.Supports(a) && a.method().Verify(signed, signature, k.material) == nil
}

// Equal reports whether both keys have the same id, algorithms and key material. It is not
// constant-time, because neither key comes from a client.
func (k *Key) Equal(other *Key) bool {
	if k.id != other.id || !slices.Equal(k.algorithms, other.algorithms) {
		return false
	}
	switch m := k.material.(type) {
	case []byte:
		o, ok := other.material.([]byte)
		return ok && bytes.Equal(m, o)
	case *rsa.PublicKey:
		return m.Equal(other.material)
	case *ecdsa.PublicKey:
		return m.Equal(other.material)
	case ed25519.PublicKey:
		return m.Equal(other.material)
	}
	return false
}

// NewSecretKey returns a key for a shared secret, which must be long enough for each of the
// symmetric algorithms. The secret is copied.
func NewSecretKey(secret []byte, algorithms ...Algorithm) (*Key, error) {
	var all []Algorithm
	for _, a := range algorithms {
		if minBytes := a.MinSecretBytes(); minBytes == 0 {
			continue
		} else if len(secret) < minBytes {
			return nil, fmt.Errorf("secret has %d bytes: %s needs at least %d; generate one with `openssl rand -base64 %d`", len(secret), a, minBytes, 3*minBytes/2)
		}
		all = append(all, a)
	}
	if all == nil {
		return nil, fmt.Errorf("a secret cannot verify any of the algorithms %v", algorithms)
	}
	return &Key{algorithms: all, material: bytes.Clone(secret)}, nil
}

// newPublicKey returns a Key for a public key parsed by crypto/x509 or from a JWK.
func newPublicKey(id string, material any) (*Key, error) {
	k := &Key{id: id, material: material}
	switch m := material.(type) {
	case *rsa.PublicKey:
		if bits := m.N.BitLen(); bits < MinRSABits || bits > MaxRSABits {
			return nil, fmt.Errorf("RSA key has %d bits: use %d to %d", bits, MinRSABits, MaxRSABits)
		}
		if m.E < 3 || m.E%2 == 0 || m.E > math.MaxInt32 {
			return nil, fmt.Errorf("RSA key has the exponent %d: 65537 is usual", m.E)
		}
		k.algorithms = []Algorithm{RS256, RS384, RS512, PS256, PS384, PS512}
	case *ecdsa.PublicKey:
		switch m.Curve {
		case elliptic.P256():
			k.algorithms = []Algorithm{ES256}
		case elliptic.P384():
			k.algorithms = []Algorithm{ES384}
		case elliptic.P521():
			k.algorithms = []Algorithm{ES512}
		default:
			return nil, fmt.Errorf("EC key uses the curve %s: use P-256, P-384 or P-521", m.Curve.Params().Name)
		}
	case ed25519.PublicKey:
		k.algorithms = []Algorithm{EdDSA}
	default:
		return nil, fmt.Errorf("key is a %T: use RSA, EC or Ed25519", material)
	}
	return k, nil
}

// FilterByAlgorithm returns the keys that support at least one of the algorithms.
func FilterByAlgorithm(keys []*Key, algorithms []Algorithm) []*Key {
	return slices.DeleteFunc(slices.Clone(keys), func(k *Key) bool {
		return !slices.ContainsFunc(algorithms, k.Supports)
	})
}
