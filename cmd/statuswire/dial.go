package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/ops/natscli"
	"github.com/statuswire/statuswire/internal/platform/datalock"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// dialTimeout is the timeout for the NATS handshake.
const dialTimeout = 5 * time.Second

// errNotAllowed reports that the key lacks permission for a request.
var errNotAllowed = errors.New("permission denied for key")

// caller is the CLI's connection to the admin service.
type caller struct {
	nc            *nats.Conn // nil if remote is set
	remote        *adminrpc.Remote
	client        *adminclient.Client
	key           string
	access        natscli.Access        // of nc
	permissionErr atomic.Pointer[error] // first permission violation from the server
}

// dial connects to the server that uses the data directory, with the named key stored there.
// The caller closes the connection.
func dial(dataDir, key string) (*caller, error) {
	endpoints, err := readEndpoints(dataDir)
	if err != nil {
		return nil, err
	}
	if endpoints.NATS == "" {
		return nil, noListener(dataDir, "NATS", "Options.Engine.Listen")
	}
	pair, inbox, err := readKey(dataDir, key)
	if err != nil {
		return nil, err
	}
	public, err := pair.PublicKey()
	if err != nil {
		return nil, err
	}
	c := &caller{key: key}
	if c.access, err = natscli.ReadAccess(dataDir, endpoints.NATS); err != nil {
		return nil, err
	}
	nc, err := nats.Connect(c.access.URL, append(c.access.Options(),
		nats.Name("statuswire command line"),
		nats.Nkey(public, pair.Sign),
		nats.CustomInboxPrefix(inbox),
		nats.Timeout(dialTimeout),
		nats.ErrorHandler(c.handleAsyncError),
		nats.NoReconnect())...)
	switch {
	case err == nil:
		c.nc = nc
		c.client = adminclient.New(nc, key)
		return c, nil
	case errors.Is(err, nats.ErrAuthorization):
		return nil, fmt.Errorf("the server at %s rejected the key in %s: the key was revoked, or the server uses another data directory (check --data)",
			endpoints.NATS, keys.NamedFile(dataDir, key))
	}
	if isRunning, _ := datalock.IsLocked(dataDir); isRunning {
		return nil, fmt.Errorf("the server for %s is running, but the connection to %s failed (%w): see the server's log", dataDir, endpoints.NATS, err)
	}
	return nil, fmt.Errorf("cannot connect to the server for %s at %s (%w): start `statuswire serve --data %s`",
		dataDir, endpoints.NATS, err, dataDir)
}

func (c *caller) close() {
	if c.remote != nil {
		c.remote.Close()
		return
	}
	c.nc.Close()
}

// readKey returns the key pair and its inbox prefix.
func readKey(dataDir, key string) (pair nkeys.KeyPair, inbox string, err error) {
	if key == admin.OperatorName {
		pair, err = keys.ReadOperator(dataDir)
		return pair, status.InboxOperator, err
	}
	name, err := keyring.ParseName(key)
	if err != nil {
		return nil, "", &usageError{fmt.Sprintf("--as: %v", err)}
	}
	pair, err = keys.ReadNamed(dataDir, key)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s does not exist: create the key with `statuswire key create %s`, or see `statuswire key list`", keys.NamedFile(dataDir, key), key)
	}
	return pair, name.InboxPrefix(), err
}

// handleAsyncError records a permission violation and closes the connection. A denied request
// gets no reply, so it would otherwise wait until it times out.
func (c *caller) handleAsyncError(nc *nats.Conn, _ *nats.Subscription, err error) {
	if errors.Is(err, nats.ErrPermissionViolation) {
		c.permissionErr.CompareAndSwap(nil, &err)
		nc.Close()
	}
}

// explainError replaces err with a permission error if a denial caused it.
func (c *caller) explainError(err error) error {
	permissionErr := c.permissionErr.Load()
	if errors.Is(err, status.ErrNotGranted) {
		cause := err
		permissionErr = &cause
	}
	if err == nil || permissionErr == nil || errors.Is(err, errNotAllowed) {
		return err
	}
	return fmt.Errorf("%w: %s (%w)", errNotAllowed, c.key, *permissionErr)
}

// noListener is the error for an embedded server that lacks the listener which a command needs.
func noListener(dataDir, kind, option string) error {
	return fmt.Errorf("the server with data directory %s has no %s listener: set %s in the program that embeds it", dataDir, kind, option)
}

// readEndpoints returns the addresses of the server that uses the data directory.
func readEndpoints(dataDir string) (app.Endpoints, error) {
	var e app.Endpoints
	file := filepath.Join(dataDir, app.EndpointsFile)
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return e, fmt.Errorf("no server is running with data directory %s, or it is not ready yet (%s does not exist): start `statuswire serve --data %s`, or check --data",
			dataDir, file, dataDir)
	}
	if err != nil {
		return e, fmt.Errorf("cannot read the server's addresses: %w", err)
	}
	var present struct{ NATS *string } // an embedded server without that listener writes ""
	if json.Unmarshal(data, &e) != nil || json.Unmarshal(data, &present) != nil || present.NATS == nil {
		return e, fmt.Errorf("%s does not contain the server's address: restart the server to re-create it", file)
	}
	return e, nil
}
