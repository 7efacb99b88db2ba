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

	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/platform/textenc"
)

// maxChainBytes is the maximum size of a certificate file. A larger file is assumed to be
// something else.
const maxChainBytes = 256 << 10

// Files holds the paths of a PEM key pair.
type Files struct {
	Cert string // server certificate, followed by any intermediates
	Key  string // unencrypted private key, read with safefile.ReadSecretFile
}

// Pair is a certificate with its key. Leaf is set.
type Pair struct{ tls.Certificate }

// Read loads the key pair. The error names the invalid file and never contains key material.
func Read(f Files) (*Pair, error) {
	cert, err := readChain(f.Cert)
	if err != nil {
		return nil, err
	}
	key, err := safefile.ReadSecretFile(f.Key)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	switch {
	case err == nil:
		return &Pair{pair}, nil
	case strings.Contains(err.Error(), "private key does not match"):
		return nil, fmt.Errorf("the key in %s does not match the certificate in %s: use a pair that was issued together", f.Key, f.Cert)
	}
	return nil, fmt.Errorf("%s and %s are not a PEM key pair (%s): the first must start with the server's certificate, the second must hold its key without a passphrase",
		f.Cert, f.Key, strings.TrimPrefix(err.Error(), "tls: "))
}

// readPlain loads the key pair as nats-server and other libraries do, which accept any file mode.
func readPlain(f Files) (*Pair, error) {
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", f.Cert, f.Key, err)
	}
	return &Pair{pair}, nil
}

func readChain(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxChainBytes+1))
	if err == nil && len(text) > maxChainBytes {
		err = fmt.Errorf("%s is longer than %d bytes: it is not a certificate file", path, maxChainBytes)
	}
	if err != nil {
		return nil, err
	}
	if text, err = textenc.Decode(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Names returns the certificate's DNS names, followed by its IP addresses.
func (p *Pair) Names() []string {
	names := slices.Clone(p.Leaf.DNSNames)
	for _, ip := range p.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// expiryWarning is how long before expiry a certificate is reported as expiring. ACME clients
// renew a month ahead.
const expiryWarning = 14 * 24 * time.Hour

// Problem returns why browsers reject the certificate or soon will, judging only by the
// certificate itself, or nil.
func (p *Pair) Problem(now time.Time) error {
	if len(p.Names()) == 0 {
		return errors.New("it covers no host name or address (subjectAltName is empty): reissue it for the name that clients connect to")
	}
	return p.DateProblem(now)
}

// DateProblem is Problem for a certificate that needs no host name, such as a client's.
func (p *Pair) DateProblem(now time.Time) error {
	leaf := p.Leaf
	switch left := leaf.NotAfter.Sub(now); {
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("it is not valid before %s", leaf.NotBefore.UTC().Format(time.RFC3339))
	case left <= 0:
		return fmt.Errorf("it expired at %s: renew it", leaf.NotAfter.UTC().Format(time.RFC3339))
	case left < expiryWarning:
		return fmt.Errorf("it expires soon, at %s: renew it", leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	return nil
}
