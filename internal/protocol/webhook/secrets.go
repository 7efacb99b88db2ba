package webhook

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// The headers of a message.
const (
	HeaderID        = "Webhook-Id"
	HeaderTime      = "Webhook-Timestamp"
	HeaderSignature = "Webhook-Signature"
)

// Limits of Secrets.
const (
	MinSecretBytes = 24
	MaxSecrets     = 8
)

// base64SecretPrefix marks a secret that is encoded in base64.
const base64SecretPrefix = "whsec_"

// Secrets holds the keys with which messages may be signed. They must not be printed.
type Secrets [][]byte

// ParseSecrets parses one secret per line, ignoring surrounding white space. A secret that
// begins with whsec_ is decoded as base64; any other is used as written. The error never
// includes a secret.
func ParseSecrets(text []byte) (Secrets, error) {
	var all Secrets
	for line := range bytes.Lines(text) {
		secret := bytes.TrimSpace(line)
		if len(secret) == 0 {
			continue
		}
		if encoded, ok := bytes.CutPrefix(secret, []byte(base64SecretPrefix)); ok {
			decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(string(encoded), "="))
			if err != nil {
				return nil, fmt.Errorf("secret is not valid base64 after the prefix %s", base64SecretPrefix)
			}
			secret = decoded
		}
		if len(secret) < MinSecretBytes {
			return nil, fmt.Errorf("a secret has %d bytes: use at least %d, for example from `openssl rand -hex 32`", len(secret), MinSecretBytes)
		}
		all = append(all, secret)
	}
	switch {
	case len(all) == 0:
		return nil, errors.New("no secret found: generate one with `openssl rand -hex 32`")
	case len(all) > MaxSecrets:
		return nil, fmt.Errorf("found %d secrets, at most %d are allowed", len(all), MaxSecrets)
	}
	return all, nil
}

// Sign sets the signature headers for a message with the given body. id must be unique and must
// not contain a period.
func (s Secrets) Sign(h http.Header, id string, now time.Time, body []byte) {
	timestamp := strconv.FormatInt(now.Unix(), 10)
	signatures := make([]string, len(s))
	for i, secret := range s {
		signatures[i] = signature(secret, id, timestamp, body)
	}
	h.Set(HeaderID, id)
	h.Set(HeaderTime, timestamp)
	h.Set(HeaderSignature, strings.Join(signatures, " "))
}

// verify reports whether one of the signatures was made with one of the secrets. It compares in
// constant time.
func (s Secrets) verify(signatures, id, timestamp string, body []byte) bool {
	found := false
	for _, secret := range s {
		want := []byte(signature(secret, id, timestamp, body))
		for given := range strings.FieldsSeq(signatures) {
			if hmac.Equal([]byte(given), want) {
				found = true
			}
		}
	}
	return found
}

func signature(secret []byte, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(id + "." + timestamp + "."))
	mac.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}
