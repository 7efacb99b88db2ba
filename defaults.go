// Package statuswire embeds the default nats.conf and statuswire.conf, so that the
// server runs without configuration files and its defaults always match them. It also
// embeds the sources that `statuswire init` writes.
package statuswire

import _ "embed"

//go:embed nats.conf
var natsConfig string

//go:embed statuswire.conf
var config string

// DefaultNATSConfig returns the default nats.conf. The caller may modify the slice.
func DefaultNATSConfig() []byte { return []byte(natsConfig) }

// DefaultConfig returns the default statuswire.conf. The caller may modify the slice.
func DefaultConfig() []byte { return []byte(config) }
