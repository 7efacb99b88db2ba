package jwk_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
)

// keyOf returns the verification key for a signer.
func keyOf(t testing.TB, s jwktest.Signer) *jwk.Key {
	t.Helper()
	if secret, ok := s.Private.([]byte); ok {
		k, err := jwk.NewSecretKey(secret, s.Algorithm)
		if err != nil {
			t.Fatal(err)
		}
		return k
	}
	keys, err := jwk.ParsePEM(s.PEM(t))
	if err != nil || len(keys) != 1 {
		t.Fatal(keys, err)
	}
	return keys[0]
}

func TestSecretMinimumLength(t *testing.T) {
	secret := bytes.Repeat([]byte("s"), 48)
	for _, c := range []struct {
		algorithms []jwk.Algorithm
		length     int
		ok         bool
	}{
		{[]jwk.Algorithm{jwk.HS256}, 32, true},
		{[]jwk.Algorithm{jwk.HS256}, 31, false},
		{[]jwk.Algorithm{jwk.HS384}, 48, true},
		{[]jwk.Algorithm{jwk.HS384}, 47, false},
		{[]jwk.Algorithm{jwk.HS256, jwk.HS512}, 48, false},
		{[]jwk.Algorithm{jwk.HS256, jwk.RS256}, 32, true},
		{[]jwk.Algorithm{jwk.RS256}, 48, false},
		{nil, 48, false},
	} {
		k, err := jwk.NewSecretKey(secret[:c.length], c.algorithms...)
		if (err == nil) != c.ok {
			t.Errorf("%v of %d bytes: %v", c.algorithms, c.length, err)
		}
		if k != nil && slices.ContainsFunc(k.Algorithms(), func(a jwk.Algorithm) bool { return !a.Symmetric() }) {
			t.Errorf("the secret supports %v", k.Algorithms())
		}
	}
}

func TestParseSetSkipsUnusableKeys(t *testing.T) {
	rs, es := jwktest.New(t, jwk.RS256, "rs"), jwktest.New(t, jwk.ES256, "es")
	with := func(s jwktest.Signer, more map[string]any) map[string]any {
		k := s.JWK(t)
		for name, value := range more {
			if value == nil {
				delete(k, name)
			} else {
				k[name] = value
			}
		}
		return k
	}
	small, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	large := base64.RawURLEncoding.EncodeToString(bytes.Repeat([]byte{0xff}, jwk.MaxRSABits/8+1))
	for _, c := range []struct {
		name    string
		key     any
		algs    []jwk.Algorithm // nil if the key is skipped
		wantErr string          // reason for skipping
	}{
		{"RSA", with(rs, nil), []jwk.Algorithm{jwk.RS256}, ""},
		{"RSA without alg", with(rs, map[string]any{"alg": nil}), []jwk.Algorithm{jwk.RS256, jwk.RS384, jwk.RS512, jwk.PS256, jwk.PS384, jwk.PS512}, ""},
		{"RSA without use and kid", with(rs, map[string]any{"use": nil, "kid": nil}), []jwk.Algorithm{jwk.RS256}, ""},
		{"EC", with(es, nil), []jwk.Algorithm{jwk.ES256}, ""},
		{"Ed25519 with its RFC 9864 name", with(jwktest.New(t, jwk.EdDSA, "ed"), map[string]any{"alg": "Ed25519"}), []jwk.Algorithm{jwk.EdDSA}, ""},
		{"with key_ops verify", with(es, map[string]any{"key_ops": []string{"verify"}}), []jwk.Algorithm{jwk.ES256}, ""},
		{"with a maximum-length kid", with(es, map[string]any{"kid": strings.Repeat("k", 256)}), []jwk.Algorithm{jwk.ES256}, ""},
		{"with members that are null", with(es, map[string]any{"d": json.RawMessage("null"), "use": json.RawMessage("null")}), []jwk.Algorithm{jwk.ES256}, ""},
		{"with an unknown member", with(es, map[string]any{"x5t": "x"}), []jwk.Algorithm{jwk.ES256}, ""},

		{"to encrypt", with(rs, map[string]any{"use": "enc"}), nil, "use is not sig"},
		{"with a non-string use", with(rs, map[string]any{"use": 1}), nil, "use is not sig"},
		{"to sign", with(es, map[string]any{"key_ops": []string{"sign"}}), nil, "key_ops"},
		{"with non-list key_ops", with(es, map[string]any{"key_ops": "verify"}), nil, "key_ops"},
		{"with an alg of another key type", with(rs, map[string]any{"alg": "ES256"}), nil, "alg"},
		{"of HMAC", with(rs, map[string]any{"alg": "HS256"}), nil, "alg"},
		{"of RSA-OAEP", with(rs, map[string]any{"alg": "RSA-OAEP"}), nil, "alg"},
		{"with a non-string alg", with(rs, map[string]any{"alg": 256}), nil, "alg is not a string"},
		{"a secret", jwktest.New(t, jwk.HS256, "hs").JWK(t), nil, "secret"},
		{"a private key", with(es, map[string]any{"d": "AAAA"}), nil, "private"},
		{"RSA of 1024 bits", (jwktest.Signer{Algorithm: jwk.RS256, Private: small}).JWK(t), nil, "1024 bits"},
		{"RSA with too many bits", with(rs, map[string]any{"n": large}), nil, "modulus size"},
		{"RSA with an even exponent", with(rs, map[string]any{"e": "Ag"}), nil, "exponent"},
		{"RSA with the exponent 1", with(rs, map[string]any{"e": "AQ"}), nil, "bad e"},
		{"RSA with a huge exponent", with(rs, map[string]any{"e": large}), nil, "bad e"},
		{"RSA without n", with(rs, map[string]any{"n": nil}), nil, "missing n"},
		{"RSA not in base64", with(rs, map[string]any{"n": "a=b!"}), nil, "base64"},
		{"EC with a mismatched curve", with(es, map[string]any{"crv": "P-384"}), nil, "not on declared curve"},
		{"EC of secp256k1", with(es, map[string]any{"crv": "secp256k1"}), nil, "curve"},
		{"EC off its curve", with(es, map[string]any{"x": es.JWK(t)["y"]}), nil, "not on declared curve"},
		{"Ed25519 of a wrong length", map[string]any{"kty": "OKP", "crv": "Ed25519", "x": "AAAA"}, nil, "wrong length"},
		{"X25519", map[string]any{"kty": "OKP", "crv": "X25519", "x": "AAAA"}, nil, "curve"},
		{"without kty", map[string]any{"n": "AQAB"}, nil, "kty"},
		{"a kid that is a number", with(es, map[string]any{"kid": 7}), nil, "kid"},
		{"with an overlong kid", with(es, map[string]any{"kid": strings.Repeat("k", 257)}), nil, "kid"},
		{"no object", "key", nil, "object"},
	} {
		good := jwktest.New(t, jwk.ES384, "good").JWK(t)
		text := bytes.Replace(jwktest.Set(t, good, map[string]any{"here": 1}), []byte(`{"here":1}`), mustJSON(t, c.key), 1)
		keys, skipped, err := jwk.ParseSet(text)
		switch {
		case err != nil:
			t.Errorf("a key %s: %v", c.name, err)
		case c.algs != nil && (len(keys) != 2 || len(skipped) != 0 || !slices.Equal(keys[1].Algorithms(), c.algs)):
			t.Errorf("a key %s: got %d, left out %v", c.name, len(keys), skipped)
		case c.algs == nil && (len(keys) != 1 || len(skipped) != 1 || !strings.Contains(skipped[0].Error(), c.wantErr)):
			t.Errorf("a key %s: got %d, left out %v, want %q", c.name, len(keys), skipped, c.wantErr)
		}
	}
}

func mustJSON(t testing.TB, v any) []byte {
	t.Helper()
	if text, ok := v.(string); ok {
		return []byte(`"` + text + `"`)
	}
	text := jwktest.Set(t, v.(map[string]any))
	return bytes.TrimSuffix(bytes.TrimPrefix(text, []byte(`{"keys":[`)), []byte(`]}`))
}

func TestParseSetRejectsMalformedSets(t *testing.T) {
	many := slices.Repeat([]map[string]any{{"kty": "x"}}, jwk.MaxSetKeys+1)
	for name, text := range map[string]string{
		"nothing":         "",
		"a page":          "<html>",
		"a list":          "[]",
		"no keys":         "{}",
		"Keys":            `{"Keys":[]}`,
		"keys twice":      `{"keys":[],"keys":[]}`,
		"keys, an object": `{"keys":{}}`,
		"too many keys":   string(jwktest.Set(t, many...)),
		"too many bytes":  `{"keys":[]}` + strings.Repeat(" ", jwk.MaxSetBytes),
	} {
		if keys, _, err := jwk.ParseSet([]byte(text)); err == nil || keys != nil {
			t.Errorf("%s: %v, %v", name, keys, err)
		}
	}
}

func TestPEM(t *testing.T) {
	rs, es, ed := jwktest.New(t, jwk.RS256, ""), jwktest.New(t, jwk.ES256, ""), jwktest.New(t, jwk.EdDSA, "")
	block := func(kind string, der []byte) []byte {
		return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
	}
	pkcs1 := block("RSA PUBLIC KEY", x509.MarshalPKCS1PublicKey(rs.Public().(*rsa.PublicKey)))
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, es.Public(), es.Private)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(es.Private)
	if err != nil {
		t.Fatal(err)
	}
	p224, err := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		text    []byte
		want    []*jwk.Key // nil if an error is expected
		wantErr string     // error substring
	}{
		"one of each":             {slices.Concat(rs.PEM(t), []byte("between\n"), es.PEM(t), ed.PEM(t)), []*jwk.Key{keyOf(t, rs), keyOf(t, es), keyOf(t, ed)}, ""},
		"PKCS 1":                  {pkcs1, []*jwk.Key{keyOf(t, rs)}, ""},
		"a certificate":           {block("CERTIFICATE", certificate), []*jwk.Key{keyOf(t, es)}, ""},
		"nothing":                 {nil, nil, "no PEM block"},
		"another text":            {[]byte("ssh-ed25519 AAAA"), nil, "no PEM block"},
		"half of a block":         {es.PEM(t)[:60], nil, "is incomplete"},
		"incomplete second block": {slices.Concat(rs.PEM(t), es.PEM(t)[:60]), nil, "is incomplete"},
		"a private key":           {block("PRIVATE KEY", private), nil, "openssl pkey -pubout"},
		"legacy private key":      {block("EC PRIVATE KEY", private), nil, "private key"},
		"something else":          {block("MESSAGE", private), nil, "not a public key"},
		"invalid DER":             {block("PUBLIC KEY", []byte("x")), nil, "check that it is complete"},
		"another curve":           {(jwktest.Signer{Private: p224}).PEM(t), nil, "P-224"},
		"too many keys":           {bytes.Repeat(ed.PEM(t), jwk.MaxPEMKeys+1), nil, "more than 16"},
	} {
		got, err := jwk.ParsePEM(c.text)
		if c.want == nil {
			if err == nil || !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("%s: %v, want %q", name, err, c.wantErr)
			}
			continue
		}
		if err != nil || !slices.EqualFunc(got, c.want, (*jwk.Key).Equal) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

// checkKeyInvariants checks that each parsed key has an algorithm, is not symmetric and rejects
// a zero signature.
func checkKeyInvariants(t *testing.T, keys []*jwk.Key) {
	for _, k := range keys {
		if len(k.Algorithms()) == 0 {
			t.Fatal("the key supports no algorithm")
		}
		for _, a := range k.Algorithms() {
			if a.Symmetric() {
				t.Fatalf("a public key supports %s", a)
			}
			if k.Verify(a, "x.y", make([]byte, 64)) {
				t.Fatal("a zero signature was accepted")
			}
		}
	}
}

func FuzzParsePEM(f *testing.F) {
	for _, a := range []jwk.Algorithm{jwk.RS256, jwk.ES384, jwk.EdDSA} {
		f.Add(jwktest.New(f, a, "").PEM(f))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, err := jwk.ParsePEM(text)
		if (err == nil) != (len(keys) > 0) {
			t.Fatalf("%d keys, %v", len(keys), err)
		}
		checkKeyInvariants(t, keys)
	})
}

func TestAlgorithmKnown(t *testing.T) {
	for _, a := range jwk.Algorithms() {
		if m := jwt.GetSigningMethod(string(a)); m == nil || !a.Known() {
			t.Errorf("%s is not known", a)
		}
	}
	for _, a := range []jwk.Algorithm{"", "none", "hs256", "RS1"} {
		if a.Known() {
			t.Errorf("%q is known", a)
		}
	}
}
