package jwk

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// coordinateBytes is the length of a coordinate on each curve (RFC 7518 section 6.2.1.2).
var coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

var toURLAlphabet = strings.NewReplacer("+", "-", "/", "_")

// canonicalNumber rewrites a number of a public key as RFC 7518 spells it. Providers also publish
// padding, the standard base64 alphabet, and coordinates with too many or too few leading zeros.
// Anything else is returned unchanged, for the key's parser to reject.
func canonicalNumber(raw json.RawMessage, curve string) json.RawMessage {
	text, isText := strictjson.Text(raw)
	text = strings.TrimRight(strings.TrimSpace(text), "=")
	number, err := base64.RawURLEncoding.DecodeString(toURLAlphabet.Replace(text))
	if !isText || err != nil {
		return raw
	}
	if size, isCoordinate := coordinateBytes[curve]; isCoordinate {
		number = bytes.TrimLeft(number, "\x00")
		zeros := make([]byte, max(0, size-len(number)))
		number = append(zeros, number...)
	}
	return strconv.AppendQuote(nil, base64.RawURLEncoding.EncodeToString(number))
}
