package jwk

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/go-jose/go-jose/v4"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// Limits on a key set.
const (
	MaxSetBytes = 256 << 10
	MaxSetKeys  = 100
	maxIDBytes  = 256
)

// ParseSet parses a JSON Web Key Set (RFC 7517 section 5). It returns the usable verification
// keys and the reason for each skipped key. Skipping is not an error, because a set may also
// serve other purposes and algorithms. The result may be empty, which is how an issuer
// withdraws its last key.
//
// The use, key_ops, alg and kid members are honored. Symmetric and private keys are skipped,
// because anyone who can read the set could sign with them.
func ParseSet(data []byte) (keys []*Key, skipped []error, err error) {
	if len(data) > MaxSetBytes {
		return nil, nil, fmt.Errorf("key set has more than %d bytes", MaxSetBytes)
	}
	fields, err := strictjson.Read(data)
	if err != nil {
		return nil, nil, fmt.Errorf("key set: %w", err)
	}
	list, ok := strictjson.List(fields["keys"])
	switch {
	case !ok && string(fields["keys"]) != "null": // Go encodes a nil slice as null
		return nil, nil, errors.New(`key set: it has no list "keys" (RFC 7517 section 5)`)
	case len(list) > MaxSetKeys:
		return nil, nil, fmt.Errorf("key set has %d keys: at most %d are allowed", len(list), MaxSetKeys)
	}
	for i, raw := range list {
		k, err := parseKey(raw)
		if err != nil {
			skipped = append(skipped, fmt.Errorf("key %d of the set: %w", i+1, err))
			continue
		}
		keys = append(keys, k)
	}
	return keys, skipped, nil
}

// fields holds the JSON members of one key.
type fields map[string]json.RawMessage

func parseKey(raw json.RawMessage) (*Key, error) {
	f, err := strictjson.Read(raw)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(f, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	k, err := fields(f).key()
	if err != nil {
		return nil, err
	}
	return k, fields(f).restrict(k)
}

func (f fields) key() (*Key, error) {
	if _, private := f["d"]; private {
		return nil, errors.New("it is a published private key: replace it")
	}
	id, err := f.optionalString("kid")
	if err != nil || len(id) > maxIDBytes {
		return nil, fmt.Errorf("its kid is not a string of at most %d bytes", maxIDBytes)
	}
	switch kty, _ := strictjson.Text(f["kty"]); kty {
	case "RSA", "EC", "OKP":
	case "oct":
		return nil, errors.New("it is a published secret: use secret_files")
	default:
		return nil, errors.New("its kty is not RSA, EC or OKP")
	}
	material, err := f.material()
	if err != nil {
		return nil, err
	}
	return newPublicKey(id, material)
}

// material decodes the public key. Only the members that define the key are passed to go-jose,
// which would otherwise reject a valid key because of a malformed but unused certificate or
// thumbprint.
func (f fields) material() (any, error) {
	members := fields{"kty": f["kty"], "crv": f["crv"]}
	curve, _ := strictjson.Text(f["crv"])
	for _, name := range []string{"n", "e", "x", "y"} {
		if value, ok := f[name]; ok {
			members[name] = canonicalNumber(value, curve)
		}
	}
	text, err := json.Marshal(members)
	if err != nil {
		return nil, err
	}
	var k jose.JSONWebKey
	if err := k.UnmarshalJSON(text); err != nil {
		return nil, fmt.Errorf("it is not a valid public key: %w", err)
	}
	return k.Key, nil
}

// restrict applies the key's use, key_ops and alg members.
func (f fields) restrict(k *Key) error {
	use, err := f.optionalString("use")
	hasOtherUse := use != "" && use != "sig"
	if err != nil || hasOtherUse {
		return errors.New("its use is not sig")
	}
	if raw, present := f["key_ops"]; present {
		ops, ok := strictjson.Texts(raw)
		if !ok || !slices.Contains(ops, "verify") {
			return errors.New("its key_ops do not include verify")
		}
	}
	alg, err := f.optionalString("alg")
	switch {
	case err != nil:
		return err
	case alg == "":
		return nil
	}
	if !k.Supports(Algorithm(alg)) {
		return errors.New("its alg is not supported for this key type")
	}
	k.algorithms = []Algorithm{Canonical(Algorithm(alg))}
	return nil
}

// optionalString returns a string member, or "" if it is absent.
func (f fields) optionalString(name string) (string, error) {
	raw, present := f[name]
	if !present {
		return "", nil
	}
	s, ok := strictjson.Text(raw)
	if !ok {
		return "", fmt.Errorf("its %s is not a string", name)
	}
	return s, nil
}
