package httpsource

import (
	"crypto/x509"
	"fmt"
	"net/http"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// credentials holds the signing secrets and trusted CAs loaded from the files.
type credentials struct {
	secrets webhook.Secrets
	roots   *x509.CertPool // nil for the system roots
	client  *http.Client   // verifies certificates against roots
}

func (o Options) readCredentials() (credentials, error) {
	secrets, err := webhook.ReadSecrets(o.SecretFile)
	if err != nil {
		return credentials{}, fmt.Errorf("secret_file %s: %w", o.SecretFile, err)
	}
	roots, err := httpclient.ReadCA(o.CAFile)
	if err != nil {
		return credentials{}, fmt.Errorf("ca_file: %w", err)
	}
	return credentials{secrets: secrets, roots: roots}, nil
}

// watchedFiles returns a watcher for the secret file and the CA file, if one is set.
func (o Options) watchedFiles() *safefile.Watcher {
	if o.CAFile == "" {
		return safefile.NewWatcher(o.SecretFile)
	}
	return safefile.NewWatcher(o.SecretFile, o.CAFile)
}

// reloadLoop reloads the files whenever one changes, until Stop.
func (s *Source) reloadLoop() {
	for pause.For(s.tasks.Done(), safefile.PollInterval) {
		var creds credentials
		found, err := s.files.Poll(func() (err error) {
			creds, err = s.opts.readCredentials()
			return err
		})
		switch {
		case found == safefile.Unchanged:
		case found == safefile.Missing:
			s.opts.Logger.Error("directory backend secret or CA file is missing; keeping its last contents until restart")
		case err != nil:
			s.opts.Logger.Error("changed directory backend secret or CA file is invalid; keeping its last contents", "error", err)
		default:
			s.setCredentials(creds)
			s.opts.Logger.Info("reloaded the directory backend secret and CA files", "secrets", len(creds.secrets))
		}
	}
}

// setCredentials applies creds to subsequent requests and webhooks.
func (s *Source) setCredentials(creds credentials) {
	old := s.creds.Load()
	if old != nil && creds.roots.Equal(old.roots) {
		creds.client = old.client
	} else {
		creds.client = httpclient.NewClient(creds.roots, s.opts.Connections)
	}
	s.creds.Store(&creds)
	if old != nil && old.client != creds.client {
		old.client.CloseIdleConnections()
	}
}
