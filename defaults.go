package statuswire

import _ "embed"

//go:embed nats.conf
var natsConfig string

//go:embed config/defaults.conf
var config string

// DefaultNATSConfig returns the default nats.conf. The caller may modify the slice.
func DefaultNATSConfig() []byte { return []byte(natsConfig) }

// DefaultConfig returns the default statuswire.conf. The caller may modify the slice.
func DefaultConfig() []byte { return []byte(config) }
