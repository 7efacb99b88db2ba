package webhook

import (
	"bytes"
	"crypto/hmac"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/platform/textenc"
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

// SecretCommand is the command that errors recommend. The Standard Webhooks libraries decode every
// secret as base64, so only one with the prefix means the same to them.
const SecretCommand = "`echo whsec_$(openssl rand -base64 32)`"

// Secrets holds the keys with which messages may be signed. They must not be printed.
type Secrets [][]byte

// ParseSecrets parses one secret per line, ignoring surrounding white space. A secret that
// begins with whsec_ is decoded as base64; any other is used as written. The error never
// includes a secret.
func ParseSecrets(text []byte) (Secrets, error) {
	var all Secrets
	for line := range bytes.Lines(bytes.TrimPrefix(text, []byte(textenc.BOM))) {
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
			return nil, fmt.Errorf("a secret has %d bytes: use at least %d, for example from %s", len(secret), MinSecretBytes, SecretCommand)
		}
		all = append(all, secret)
	}
	switch {
	case len(all) == 0:
		return nil, errors.New("no secret found: generate one with " + SecretCommand)
	case len(all) > MaxSecrets:
		return nil, fmt.Errorf("found %d secrets, at most %d are allowed", len(all), MaxSecrets)
	}
	return all, nil
}

// ReadSecrets reads a file in the format of ParseSecrets. The error never includes a secret.
func ReadSecrets(path string) (Secrets, error) {
	text, err := safefile.ReadSharedSecret(path, "write a secret to it, for example from "+SecretCommand)
	if err != nil {
		return nil, err
	}
	return ParseSecrets(text)
}

// Sign sets the signature headers for a message with the given body. id must be unique and must
// not contain a period. It fails only for an empty secret, which ParseSecrets never returns.
func (s Secrets) Sign(h http.Header, id string, now time.Time, body []byte) (err error) {
	signatures := make([]string, len(s))
	for i, secret := range s {
		if signatures[i], err = signature(secret, id, now, body); err != nil {
			return err
		}
	}
	h.Set(HeaderID, id)
	h.Set(HeaderTime, strconv.FormatInt(now.Unix(), 10))
	h.Set(HeaderSignature, strings.Join(signatures, " "))
	return nil
}

// verify reports whether one of the signatures was made with one of the secrets. It compares in
// constant time.
func (s Secrets) verify(signatures, id string, at time.Time, body []byte) bool {
	found := false
	for _, secret := range s {
		want, err := signature(secret, id, at, body)
		for given := range strings.FieldsSeq(signatures) {
			if err == nil && hmac.Equal([]byte(given), []byte(want)) {
				found = true
			}
		}
	}
	return found
}

func signature(secret []byte, id string, at time.Time, body []byte) (string, error) {
	signer, err := standardwebhooks.NewWebhookRaw(secret)
	if err != nil {
		return "", err
	}
	return signer.Sign(id, at, body)
}
