package identity

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// maxHeaderBytes bounds a token's header, which is read before its signature is
// known to be good. The largest in use carry a chain of certificates.
const maxHeaderBytes = 8192

// jws is a token in the compact serialization of RFC 7515 section 7.1, taken
// apart and not yet believed: header.payload.signature, each in base64url.
type jws struct {
	algorithm    string // alg, "" for none
	kid          string // "" for none
	typ          json.RawMessage
	signingInput string // what the signature is over: header.payload
	payload      string // in base64url
	signature    []byte
}

// parseJWS takes a token apart.
func parseJWS(token string) (jws, *TokenError) {
	// A decoder of base64 leaves out line breaks, so that one token had many forms.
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
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '-' || r == '_' || r == '.'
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
	// RFC 7515 section 4.1.11: what must be understood, and we understand none.
	if _, critical := fields["crit"]; critical {
		return ErrCritical
	}
	// Where a key is to be had (jku, x5u) or what it is (jwk, x5c) is passed over: that
	// would be the word of whoever made the token.
	var isText bool
	if t.kid, isText = strictjson.Text(fields["kid"]); !isText {
		t.kid = string(fields["kid"]) // some libraries write a number
	}
	t.algorithm, _ = strictjson.Text(fields["alg"])
	t.typ = fields["typ"]
	return nil
}

// checkType refuses a token that was made for something else (RFC 8725 section
// 3.11): one of a logout, say, is signed with the same key.
func (t *jws) checkType() *TokenError {
	if t.typ == nil {
		return nil
	}
	typ, isText := strictjson.Text(t.typ)
	// A media type, whose "application/" may be left out (RFC 7515 section 4.1.9).
	typ = strings.TrimPrefix(strings.ToLower(typ), "application/")
	switch {
	case !isText:
	case typ == "jwt", typ == "at+jwt":
		return nil
	case jwk.Algorithm(t.algorithm).Symmetric() && !strings.Contains(typ, "+jwt"):
		return nil // an application's own label, such as JWS, which names no other purpose
	}
	return ErrWrongType
}

// decodeSegment decodes what has the one form that it can have.
func decodeSegment(s string) ([]byte, error) { return base64.RawURLEncoding.Strict().DecodeString(s) }
