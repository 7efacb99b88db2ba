package identity

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// maxHeaderBytes limits a token's header, which is parsed before the signature is verified. The
// largest real headers contain a certificate chain.
const maxHeaderBytes = 8192

// jws is a parsed but unverified token in the compact serialization of RFC 7515 section 7.1:
// header.payload.signature, each in base64url.
type jws struct {
	algorithm    string // alg, "" for none
	kid          string // "" for none
	typ          json.RawMessage
	signingInput string // header.payload
	payload      string // in base64url
	signature    []byte
}

// parseJWS splits a token and parses its header.
func parseJWS(token string) (jws, *TokenError) {
	// The base64 decoder ignores line breaks, which would give one token many encodings.
	if strings.IndexFunc(token, func(r rune) bool { return !isCompact(r) }) >= 0 || strings.Count(token, ".") != 2 {
		return jws{}, ErrMalformed
	}
	head, rest, _ := strings.Cut(token, ".")
	payload, signature, _ := strings.Cut(rest, ".")
	t := jws{signingInput: token[:len(head)+1+len(payload)], payload: payload}
	var err error
	if t.signature, err = decodeSegment(signature); err != nil {
		return jws{}, ErrMalformed
	}
	return t, t.readHeader(head)
}

func isCompact(r rune) bool {
	switch {
	case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9':
		return true
	}
	return r == '-' || r == '_' || r == '.'
}

func (t *jws) readHeader(segment string) *TokenError {
	if len(segment) > base64.RawURLEncoding.EncodedLen(maxHeaderBytes) {
		return ErrBadHeader
	}
	data, err := decodeSegment(segment)
	if err != nil {
		return ErrMalformed
	}
	fields, err := strictjson.Select(data, "alg", "crit", "kid", "typ")
	if err != nil {
		return ErrBadHeader
	}
	// RFC 7515 section 4.1.11: crit lists required extensions, and none are supported.
	if _, critical := fields["crit"]; critical {
		return ErrCritical
	}
	// Key locations (jku, x5u) and embedded keys (jwk, x5c) are ignored, because the token's
	// sender controls them.
	var isText bool
	if t.kid, isText = strictjson.Text(fields["kid"]); !isText {
		t.kid = string(fields["kid"]) // some libraries write a number
	}
	t.algorithm, _ = strictjson.Text(fields["alg"])
	t.typ = fields["typ"]
	return nil
}

// checkType rejects a token issued for another purpose (RFC 8725 section 3.11), such as a
// logout token signed with the same key.
func (t *jws) checkType() *TokenError {
	if t.typ == nil {
		return nil
	}
	typ, isText := strictjson.Text(t.typ)
	// typ is a media type whose "application/" prefix is optional (RFC 7515 section 4.1.9).
	typ = strings.TrimPrefix(strings.ToLower(typ), "application/")
	switch {
	case !isText:
	case typ == "jwt", typ == "at+jwt":
		return nil
	case jwk.Algorithm(t.algorithm).Symmetric() && !strings.Contains(typ, "+jwt"):
		return nil // a custom label such as JWS, which implies no other purpose
	}
	return ErrWrongType
}

// decodeSegment decodes base64url and accepts only the canonical encoding.
func decodeSegment(s string) ([]byte, error) { return base64.RawURLEncoding.Strict().DecodeString(s) }
