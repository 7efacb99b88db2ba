package engine

import (
	"reflect"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/platform/diskspace"
	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// Users returns the users of nats.conf, keyed by variable name, such as "SERVICE_KEY".
func (e *Engine) Users() map[string]*server.NkeyUser {
	names := []string{"SERVICE_KEY", "OPERATOR_KEY", "SYSTEM_KEY", "VIEWER_KEY", "MANAGER_KEY", "LIMITED_KEY", "RESPONDER_KEY"}
	for _, p := range natsconf.Components() {
		names = append(names, p.Variable())
	}
	users := map[string]*server.NkeyUser{}
	for _, name := range names {
		public, _ := e.KeyOf(name).PublicKey()
		for _, u := range e.conf.Server.Nkeys {
			if u.Nkey == public {
				users[name] = u
			}
		}
	}
	return users
}

// KeyOf returns the key pair of a user in nats.conf.
func (e *Engine) KeyOf(variable string) nkeys.KeyPair { return e.vars.Key(variable) }

// ServerOptions returns the parsed server options.
func (e *Engine) ServerOptions() *server.Options { return e.conf.Server }

// NextServerOptions returns the options that a restart would use.
func (e *Engine) NextServerOptions() (*server.Options, error) { return e.nextServerOptions() }

// Server returns the current server.
func (e *Engine) Server() *server.Server { return e.srv }

// ProxyHeader exports proxyHeader for tests.
var ProxyHeader = proxyHeader

// FaultOf exports faultOf for tests.
var FaultOf = faultOf

// StreamHealth exports streamHealth for tests.
var StreamHealth = streamHealth

// LocalState returns the state of this node's copy of a stream in account STATUS.
func (e *Engine) LocalState(name string) server.StreamState {
	detail, _ := detailOf(e.running(), stream{account: natsconf.AccountStatus, name: name})
	return detail.State
}

// UseLargeBlocks gives STATUS the blocks of the other streams and of earlier releases, until the next
// start. It reports whether this node has the stream yet.
func (e *Engine) UseLargeBlocks() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	store := filestore.Find(e.srv, natsconf.AccountStatus, StreamStatus)
	if store == nil {
		return false
	}
	e.maintainer.Stop()
	fields := reflect.ValueOf(store).Elem()
	mu := (*sync.RWMutex)(fields.FieldByName("mu").Addr().UnsafePointer())
	mu.Lock()
	defer mu.Unlock()
	(*server.FileStoreConfig)(fields.FieldByName("fcfg").Addr().UnsafePointer()).BlockSize = 8 << 20
	return true
}

// SetBlockSize sets the size of the next blocks at once, instead of at the next pass.
func (e *Engine) SetBlockSize() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.maintainer.Maintain()
}

// WatchCertificates reloads certificates without a server, until Stop.
func (e *Engine) WatchCertificates() { e.watchCertificates() }

// PretendFullDisk makes the disk count as full or not. Nothing else may measure it meanwhile.
func (e *Engine) PretendFullDisk(isFull bool) {
	e.disk = diskspace.NewReserve(func() (diskspace.Space, bool) { return diskspace.Space{}, isFull })
}
