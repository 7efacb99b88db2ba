package jwk

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// MaxPEMKeys is the maximum number of keys in a PEM file.
const MaxPEMKeys = 16

// ParsePEM parses the public keys in PUBLIC KEY, RSA PUBLIC KEY and CERTIFICATE blocks. Only
// the key of a certificate is used, and text between blocks is ignored. The returned keys have
// no id.
func ParsePEM(text []byte) ([]*Key, error) {
	var keys []*Key
	rest := text
	for {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		k, err := blockKey(block)
		if err != nil {
			return nil, fmt.Errorf("PEM block %d: %w", len(keys)+1, err)
		}
		if keys = append(keys, k); len(keys) > MaxPEMKeys {
			return nil, fmt.Errorf("more than %d PEM blocks: remove the keys that are no longer used", MaxPEMKeys)
		}
	}
	switch {
	case bytes.Contains(rest, []byte("-----BEGIN")):
		return nil, errors.New("the last PEM block is incomplete")
	case len(keys) == 0:
		return nil, errors.New(`no PEM block: it must begin with "-----BEGIN PUBLIC KEY-----"`)
	}
	return keys, nil
}

func blockKey(block *pem.Block) (*Key, error) {
	var material any
	var err error
	switch {
	case strings.HasSuffix(block.Type, "PRIVATE KEY"):
		return nil, errors.New("it is a private key: extract the public key with `openssl pkey -pubout`")
	case block.Type == "PUBLIC KEY":
		material, err = x509.ParsePKIXPublicKey(block.Bytes)
	case block.Type == "RSA PUBLIC KEY":
		material, err = x509.ParsePKCS1PublicKey(block.Bytes)
	case block.Type == "CERTIFICATE":
		var c *x509.Certificate
		if c, err = x509.ParseCertificate(block.Bytes); err == nil {
			material = c.PublicKey
		}
	default:
		return nil, errors.New("it is not a public key: use PUBLIC KEY, RSA PUBLIC KEY or CERTIFICATE")
	}
	if err != nil {
		return nil, errors.New("it cannot be parsed: check that it is complete") // err may quote key material
	}
	return newPublicKey("", material)
}
