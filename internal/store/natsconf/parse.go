package natsconf

import (
	"errors"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// Config is a parsed and validated nats.conf.
type Config struct {
	// Server holds the options for one server only. nats-server 2.15.2 (configureAccounts)
	// removes the account mappings from them, even from a clone, so another server needs
	// another Config.
	Server *server.Options
	// MaxSubscriptions is the subscription limit of an internal connection, or 0 for no limit.
	MaxSubscriptions int
	// Node is the server's name as a subject token. It is stable across restarts.
	Node string

	raw    *conffile.Node    // the merged configuration
	public map[string]string // variable values
}

// Parse applies nats.conf to the built-in file. Each problem is an *Error; several are joined
// in line order.
func Parse(opts Options, vars *Variables) (*Config, error) {
	merged, err := Effective(opts)
	if err != nil {
		return nil, err
	}
	raw, public, err := vars.resolve(merged)
	if err != nil {
		return nil, err
	}
	text, places := conffile.FormatForParser(withoutLoadedFiles(raw, opts))
	o := &server.Options{}
	if err := o.ProcessConfigString(text); err != nil {
		if err := fieldErrors(opts, places, err); err != nil {
			return nil, err
		}
	}
	useLoadedTLS(o, opts)
	if err := applyOptions(o, opts, public); err != nil {
		return nil, err
	}
	setFileStoreDefault(o)
	if err := setClusterDefaults(o, vars); err != nil {
		return nil, err
	}
	if err := checkConfig(o, raw, opts, public); err != nil {
		return nil, err
	}
	reserveActSubjects(o, public, opts.Logger)
	closeRespondersInboxes(o, public)
	extendLastWildcards(o, raw)
	return &Config{Server: o, MaxSubscriptions: maxSubscriptions(o, raw), Node: nodeToken(o.ServerName), raw: raw, public: public}, nil
}

// applyOptions applies the settings that the program controls.
func applyOptions(o *server.Options, opts Options, vars map[string]string) error {
	if opts.Listen != "" {
		host, port, err := splitAddress(opts.Listen)
		if err != nil {
			return err
		}
		if port == 0 {
			port = server.RANDOM_PORT
		}
		o.Host = host
		o.Port = port
	}
	o.DontListen = opts.NoListener
	if o.DontListen && o.Cluster.Port != 0 { // nats-server 2.15.3 would never open its routes
		return errors.New("a node of a cluster needs a NATS listener: set Engine.Listen")
	}
	if o.StoreDir == "" {
		o.StoreDir = opts.StoreDir
	}
	if o.StoreDir == "" {
		return errors.New("the stream directory is not set")
	}
	if o.AuthCallout != nil && o.AuthCallout.XKey == "" && connectsToOtherServers(o) {
		o.AuthCallout.XKey = vars["SEAL_KEY"]
	}
	if o.MaxControlLine == 0 {
		o.MaxControlLine = server.MAX_CONTROL_LINE_SIZE
	}
	o.MaxControlLine = max(o.MaxControlLine, int32(opts.MaxLineBytes))
	if n := opts.MaxClients; n > 0 && (o.MaxConn <= 0 || o.MaxConn > n) {
		o.MaxConn = n
	}
	// nats-server 2.15.3 would ping a client 2 s after CONNECT even if its login has not finished,
	// and nats.go treats that as a failed handshake.
	o.DisableShortFirstPing = true
	o.NoSigs = true // the program handles signals
	o.NoLog = true  // the program logs
	return nil
}

func connectsToOtherServers(o *server.Options) bool {
	return o.Cluster.Port != 0 || o.LeafNode.Port != 0 || len(o.LeafNode.Remotes) > 0 || o.Gateway.Name != ""
}
