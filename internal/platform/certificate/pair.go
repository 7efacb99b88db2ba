package certificate

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

// maxChainBytes bounds the file of the certificate: what is longer is another file.
const maxChainBytes = 256 << 10

// Files are those of a pair, in PEM.
type Files struct {
	Cert string // the server's certificate, and those between it and its root
	Key  string // its private key, not encrypted; as keys.ReadSecretFile wants it
}

// Pair is a certificate with its key. Leaf is set.
type Pair struct{ tls.Certificate }

// Read reads the files. The error names the file that is wrong, and holds nothing of
// what is in the key's.
func Read(f Files) (*Pair, error) {
	cert, err := readChain(f.Cert)
	if err != nil {
		return nil, err
	}
	key, err := keys.ReadSecretFile(f.Key)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	switch {
	case err == nil:
		return &Pair{pair}, nil
	case strings.Contains(err.Error(), "private key does not match"):
		return nil, fmt.Errorf("the key in %s is not that of the certificate in %s: put the pair there that was issued together", f.Key, f.Cert)
	}
	return nil, fmt.Errorf("%s and %s are no pair in PEM (%s): put the server's certificate in front in the first, its key without a passphrase in the second",
		f.Cert, f.Key, strings.TrimPrefix(err.Error(), "tls: "))
}

func readChain(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxChainBytes+1))
	if err == nil && len(text) > maxChainBytes {
		err = fmt.Errorf("%s is longer than %d bytes: it is another file than one with a certificate", path, maxChainBytes)
	}
	if err != nil {
		return nil, err
	}
	if text, err = keys.Decode(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Names are whom the certificate is for: DNS names, then addresses.
func (p *Pair) Names() []string {
	names := slices.Clone(p.Leaf.DNSNames)
	for _, ip := range p.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// soon is how long before its end a certificate should have been renewed: who renews by
// ACME does it a month ahead.
const soon = 14 * 24 * time.Hour

// Problem is why browsers do not take the certificate, or soon will not, as far as it says so
// itself; nil for none.
func (p *Pair) Problem(now time.Time) error {
	leaf := p.Leaf
	switch left := leaf.NotAfter.Sub(now); {
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("it is not valid before %s", leaf.NotBefore.UTC().Format(time.RFC3339))
	case left <= 0:
		return fmt.Errorf("it has ended, at %s: renew it", leaf.NotAfter.UTC().Format(time.RFC3339))
	case len(p.Names()) == 0:
		return errors.New("it is for no name and no address (subjectAltName is empty): have it issued for the name that they ask for")
	case left < soon:
		return fmt.Errorf("it ends soon, at %s: renew it", leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	return nil
}
