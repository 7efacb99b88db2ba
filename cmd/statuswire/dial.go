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
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// dialTimeout is how long the server may take to greet.
const dialTimeout = 5 * time.Second

// errNotAllowed is a request that the server has not let through.
var errNotAllowed = errors.New("permission denied for key")

// caller is a connection of the command line.
type caller struct {
	nc            *nats.Conn // or remote
	remote        *adminrpc.Remote
	client        *adminclient.Client
	key           string
	address       string                // of nc
	permissionErr atomic.Pointer[error] // what the server did not let through
}

// dial connects to the server that runs with the data folder, with the key of that
// name in it. The caller closes the connection.
func dial(dataDir, key string) (*caller, error) {
	endpoints, err := readEndpoints(dataDir)
	if err != nil {
		return nil, err
	}
	pair, inbox, err := readKey(dataDir, key)
	if err != nil {
		return nil, err
	}
	public, err := pair.PublicKey()
	if err != nil {
		return nil, err
	}
	c := &caller{key: key, address: endpoints.NATS}
	nc, err := nats.Connect(endpoints.NATS,
		nats.Name("statuswire command line"),
		nats.Nkey(public, pair.Sign),
		nats.CustomInboxPrefix(inbox),
		nats.Timeout(dialTimeout),
		nats.ErrorHandler(c.handleAsyncError),
		nats.NoReconnect())
	switch {
	case err == nil:
		c.nc, c.client = nc, adminclient.New(nc, key)
		return c, nil
	case errors.Is(err, nats.ErrAuthorization):
		return nil, fmt.Errorf("the server at %s rejected the key in %s: the key was revoked, or the server uses another data directory (check --data)",
			endpoints.NATS, keys.NamedFile(dataDir, key))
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

// readKey returns the key and the prefix of its inboxes.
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

// failed hears of what the server refuses, which it does not answer: without it a
// request that is not allowed waits in vain.
func (c *caller) handleAsyncError(nc *nats.Conn, _ *nats.Subscription, err error) {
	if errors.Is(err, nats.ErrPermissionViolation) {
		c.permissionErr.CompareAndSwap(nil, &err)
		nc.Close()
	}
}

// explained is err, or what the server refused when that is why.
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

// readEndpoints says where the server of the data folder listens.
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
	if err := json.Unmarshal(data, &e); err != nil || e.NATS == "" {
		return e, fmt.Errorf("%s does not contain the server's address: restart the server to re-create it", file)
	}
	return e, nil
}
