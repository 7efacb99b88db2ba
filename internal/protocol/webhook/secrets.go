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

// Bounds of Secrets.
const (
	MinSecretBytes = 24
	MaxSecrets     = 8
)

// encoded is how a secret begins that is written in base64.
const base64SecretPrefix = "whsec_"

// Secrets are those that messages may be signed with. They must not be printed.
type Secrets [][]byte

// ParseSecrets reads secrets, one a line; white space around them is no part of them. One
// that begins with whsec_ is in base64, any other is taken as it is written. The error
// holds nothing of them.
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

// Sign sets the headers of a message with the body. The id must be a new one, without a
// full stop.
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

// signed tells whether one of the signatures is made with one of the secrets. How long it
// takes tells nothing of either.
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
