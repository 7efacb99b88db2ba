package httpsource

import (
	"crypto/x509"
	"fmt"
	"net/http"

	"github.com/statuswire/statuswire/internal/platform/filewatch"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// trust is what the files say: who signs, and whose certificates count.
type trust struct {
	secrets webhook.Secrets
	roots   *x509.CertPool // nil for those of the system
	client  *http.Client   // its connections are of these roots
}

// ReadSecrets reads a file with secrets. The error holds nothing of them.
func ReadSecrets(path string) (webhook.Secrets, error) {
	text, err := keys.ReadSharedSecret(path, "write a secret to it, for example from `openssl rand -hex 32`")
	if err != nil {
		return nil, err
	}
	return webhook.ParseSecrets(text)
}

func (o Options) readTrust() (trust, error) {
	secrets, err := ReadSecrets(o.SecretFile)
	if err != nil {
		return trust{}, fmt.Errorf("secret_file %s: %w", o.SecretFile, err)
	}
	roots, err := httpclient.ReadCA(o.CAFile)
	if err != nil {
		return trust{}, fmt.Errorf("ca_file: %w", err)
	}
	return trust{secrets: secrets, roots: roots}, nil
}

// watched are the files that there are.
func (o Options) watched() *filewatch.Files {
	if o.CAFile == "" {
		return filewatch.New(o.SecretFile)
	}
	return filewatch.New(o.SecretFile, o.CAFile)
}

// follow reads the files again when one has changed, until Stop.
func (s *Source) follow() {
	for pause.For(s.tasks.Done(), filewatch.Every) {
		var now trust
		var err error
		found := s.files.Look(func() { now, err = s.opts.readTrust() })
		switch {
		case found == filewatch.None:
		case found == filewatch.Gone:
			s.opts.Logger.Error("directory backend secret or CA file is missing; keeping its last contents until restart")
		case err != nil:
			s.opts.Logger.Error("changed directory backend secret or CA file is invalid; keeping its last contents", "error", err)
		default:
			s.take(now)
			s.opts.Logger.Info("reloaded the directory backend secret and CA files", "secrets", len(now.secrets))
		}
	}
}

// take has the next question be asked, and the next change be believed, by this trust.
func (s *Source) take(now trust) {
	was := s.trust.Load()
	if was != nil && now.roots.Equal(was.roots) {
		now.client = was.client
	} else {
		now.client = httpclient.NewClient(now.roots, s.opts.Connections)
	}
	s.trust.Store(&now)
	if was != nil && was.client != now.client {
		was.client.CloseIdleConnections()
	}
}
