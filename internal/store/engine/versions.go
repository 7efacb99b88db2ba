package engine

import (
	"cmp"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// Statuswire relies on private fields and log texts of the tested versions. The go.mod of a program that
// embeds it can select others.
const (
	testedVersions = "nats-server 2.15.4, nats.go 1.56.0"
	builtVersions  = "nats-server " + server.VERSION + ", nats.go " + nats.Version
)

func (e *Engine) warnOfUntestedVersions() {
	srv := e.running()
	if srv == nil {
		return
	}
	off := filestore.Unsupported(filestore.Find(srv, natsconf.AccountStatus, StreamStatus))
	if !canObserveClients() {
		off = append(off, "telling a revoked key's waiting statuses from those of other keys")
	}
	if !inproc.Fast() {
		off = append(off, "the fast path for statuses")
	}
	if builtVersions == testedVersions && off == nil {
		return
	}
	e.logger.Warn("built with untested versions of NATS, so storage failures may be noticed late: select the tested ones in go.mod",
		"built", builtVersions, "tested", testedVersions, "switched_off", cmp.Or(strings.Join(off, "; "), "nothing"))
}
