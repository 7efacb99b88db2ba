//go:build e2e

package e2e

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestLocalCommandsWorkWithTLSForServices(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ host, settings string }{
		"a DNS name":                         {"nats.example.com", ""},
		"the address, from a private CA":     {"127.0.0.1", ""},
		"a DNS name, with TLS first":         {"nats.example.com", "handshake_first: true"},
		"a DNS name and client certificate":  {"nats.example.com", "verify: true"},
		"the address and client certificate": {"127.0.0.1", "verify: true"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, dataDir := t.TempDir(), t.TempDir()
			ca := certificatetest.New(t, dir)
			cert, key := ca.Write(t, dir, tt.host)
			conf := writeConfig(t, fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %q\n%s\n}", cert, key, ca.File, tt.settings))
			s := startStatuswireIn(t, dataDir, "--nats", conf, "--demo")
			s.run(t, "conversation", "create", "c1", "--owner", "alice")
			s.run(t, "key", "create", "ci", "--role", "service")
			testkit.Must(t, s.Stop())
			s = startStatuswireIn(t, dataDir, "--nats", conf)
			cli := newNATSCLI(t, s)
			for _, context := range []string{"service", "ci"} {
				wantContains(t, context, cli.run(t, "--context", context, "pub", "-J", "status.c1.info", `{"text":"hi"}`), "Stored in Stream")
			}
			wantContains(t, "operator", cli.run(t, "stream", "subjects", "STATUS"), "status.c1.info")
			if tt.host == "127.0.0.1" {
				cli.run(t, "--tlsca", ca.File, "rtt", "1")
			}

			login, err := nats.NkeyOptionFromSeed(keys.ServiceFile(dataDir))
			testkit.Must(t, err)
			trust := ca.Client()
			trust.ServerName = tt.host
			options := []nats.Option{login, nats.Secure(trust), nats.Timeout(testkit.WaitLimit)}
			if strings.Contains(tt.settings, "first") {
				options = append(options, nats.TLSHandshakeFirst())
			}
			nc, err := nats.Connect(s.NATS, options...)
			if needsCertificate := strings.Contains(tt.settings, "verify"); (err != nil) != needsCertificate {
				t.Errorf("a service without a client certificate got %v", err)
			}
			nc.Close()

			testkit.Must(t, s.Stop())
			s = startStatuswireIn(t, dataDir)
			s.run(t, "conversation", "show", "c1")
			cli.run(t, "--context", "ci", "rtt", "1")
		})
	}
}

func TestLocalCommandsVerifyTheServer(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key := certificatetest.New(t, dir).Write(t, dir, "nats.example.com")
	s := startStatuswire(t, "--nats", writeConfig(t, fmt.Sprintf("tls { cert_file: %q, key_file: %q }", cert, key)))
	other, err := os.ReadFile(certificatetest.New(t, t.TempDir()).File)
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(filepath.Join(s.DataDir, "nats", "tls", "ca.pem"), other, 0o600))
	wantContains(t, "the error", s.command(t, "", "conversation", "list").err, "is running", "failed to verify certificate")

	// A service that checks only the chain, and so sends no name, still gets the operator's certificate.
	login, err := nats.NkeyOptionFromSeed(keys.ServiceFile(s.DataDir))
	testkit.Must(t, err)
	nc, err := nats.Connect(s.NATS, login, nats.Secure(&tls.Config{InsecureSkipVerify: true}), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	defer nc.Close()
	state, err := nc.TLSConnectionState()
	testkit.Must(t, err)
	testkit.Must(t, state.PeerCertificates[0].VerifyHostname("nats.example.com"))
}
