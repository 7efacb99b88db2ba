package natscli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/localtls"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// Access is how a local program reaches the server. Its JSON fields are those of a context. The files are
// set only if the listener has TLS settings that need them.
type Access struct {
	URL string `json:"url"`
	// TLSFirst is true if the listener expects the TLS handshake before it sends INFO.
	TLSFirst bool   `json:"tls_first,omitempty"`
	CA       string `json:"ca,omitempty"`
	Cert     string `json:"cert,omitempty"`
	Key      string `json:"key,omitempty"`
}

func tlsDir(dataDir string) string { return filepath.Join(dataDir, "nats", "tls") }

// listenerFile has what differs from a plain connection to the listener.
const listenerFile = "listener.json"

// WriteAccess replaces the files that ReadAccess reads, each atomically, because commands may be
// reading them. forwarderURL may be empty.
func WriteAccess(dataDir, forwarderURL string, tlsFirst bool, identity localtls.Identity) error {
	var listener []byte
	if forwarderURL != "" || tlsFirst {
		listener, _ = json.Marshal(Access{URL: forwarderURL, TLSFirst: tlsFirst}) // it always encodes
	}
	var err error
	replace := func(name string, text []byte) {
		path := filepath.Join(tlsDir(dataDir), name)
		if len(text) == 0 {
			err = errors.Join(err, os.RemoveAll(path))
			return
		}
		err = errors.Join(err, os.MkdirAll(tlsDir(dataDir), 0o700), safefile.Write(path, text))
	}
	replace("ca.pem", identity.CA)
	replace("key.pem", identity.Key)
	replace("cert.pem", identity.Cert) // readers use the key only if this exists
	replace(listenerFile, listener)
	if err != nil {
		return fmt.Errorf("cannot write the certificates for local commands: %w", err)
	}
	return nil
}

// ReadAccess returns the access to the server of a data directory, whose listener has the URL.
func ReadAccess(dataDir, url string) (Access, error) {
	dir, err := filepath.Abs(tlsDir(dataDir))
	if err != nil {
		return Access{}, err
	}
	existing := func(name string) string {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			return ""
		}
		return filepath.Join(dir, name)
	}
	a := Access{CA: existing("ca.pem"), Cert: existing("cert.pem"), Key: existing("key.pem")}
	text, err := os.ReadFile(filepath.Join(dir, listenerFile))
	if err == nil {
		err = json.Unmarshal(text, &a)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return a, fmt.Errorf("cannot read the address for local commands: %w", err)
	}
	a.URL = cmp.Or(a.URL, url)
	return a, nil
}

// Options returns the TLS options for connecting to URL.
func (a Access) Options() (options []nats.Option) {
	if a.TLSFirst {
		options = append(options, nats.TLSHandshakeFirst())
	}
	if a.CA != "" {
		options = append(options, nats.RootCAs(a.CA))
	}
	if a.Cert != "" {
		options = append(options, nats.ClientCert(a.Cert, a.Key))
	}
	return options
}

// applyTo updates a decoded context. It keeps the user's own files unless it has replacements.
func (a Access) applyTo(context map[string]any, dataDir string) {
	context["url"] = a.URL
	if _, isSet := context["tls_first"]; isSet || a.TLSFirst {
		context["tls_first"] = a.TLSFirst
	}
	for field, file := range map[string]string{"ca": a.CA, "cert": a.Cert, "key": a.Key} {
		switch old, _ := context[field].(string); {
		case file != "":
			context[field] = file
		case filepath.Dir(old) == tlsDir(dataDir):
			delete(context, field)
		}
	}
}
