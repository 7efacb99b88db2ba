package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/status"
)

// dialRemote connects to the admin HTTP API of --server.
func (a adminFlags) dialRemote() (*caller, error) {
	server, err := adminrpc.ParseServer(a.Server)
	if err != nil {
		return nil, &usageError{"--server: " + err.Error()}
	}
	if a.TokenFile == "" {
		return nil, &usageError{"--server needs --token-file: a copy of the server's DIR/keys/operator.token, or a token from `statuswire key create --bearer`"}
	}
	if a.CAFile != "" && server.Scheme != "https" {
		return nil, &usageError{"--ca-file needs an https:// URL in --server"}
	}
	token, name, err := readKeyToken(a.TokenFile)
	if err != nil {
		return nil, err
	}
	if a.As != admin.OperatorName && a.As != name {
		return nil, &usageError{"--as names another key than the token: with --server, the token decides the key"}
	}
	roots, err := httpclient.ReadCA(a.CAFile)
	if err != nil {
		return nil, fmt.Errorf("--ca-file: %w", err)
	}
	remote, err := adminrpc.Connect(context.Background(), server, token, roots)
	var refusal *status.Error
	switch {
	case err == nil:
		client := (*adminclient.Client)(adminrpc.Caller{Remote: remote}.Handle())
		return &caller{remote: remote, client: client, key: name}, nil
	case errors.Is(err, status.ErrNotGranted):
		return nil, fmt.Errorf("%w: %s (%w)", errNotAllowed, name, err)
	case errors.Is(err, status.ErrUnauthorized):
		return nil, fmt.Errorf("the server at %s rejected the token in %s: %w", server, a.TokenFile, err)
	case errors.As(err, &refusal) && refusal.Code != 404:
		return nil, err
	case refusal != nil, errors.Is(err, adminrpc.ErrNotAdminAPI):
		return nil, fmt.Errorf("%s: %w: check the scheme, and that the address is the server's admin_http", server, err)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return nil, fmt.Errorf("cannot trust the server at %s (%w): check the host name, or name the certificate's issuer with --ca-file", server, err)
	}
	return nil, fmt.Errorf("cannot connect to the server at %s: %w", server, err)
}

// readKeyToken returns the token in a file and its key's name. No error quotes the content,
// or a path that cannot be opened: that may be the token itself.
func readKeyToken(path string) (token, name string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", "", fmt.Errorf("--token-file cannot be read: %w", safefile.PathCause(err))
	}
	defer f.Close()
	if token, err = readPastedToken(f); err != nil {
		return "", "", fmt.Errorf("%s: %w", path, err)
	}
	name, ok := keys.TokenName(token)
	if !ok {
		return "", "", fmt.Errorf("%s does not contain a key's token, which is one line that starts with %s", path, keys.TokenPrefix)
	}
	return token, printable(name), nil
}

// backups creates and restores backups.
type backups interface {
	Take(ctx context.Context, w io.Writer, say backup.Progress) error
	Restore(ctx context.Context, r io.Reader, bytes int64, opts backup.RestoreOptions, say backup.Progress) (backup.Result, error)
}

func (c *caller) backups() backups {
	if c.remote != nil {
		return backup.RemoteClient{Remote: c.remote}
	}
	return backup.NewClient(c.nc, c.key)
}
