package engine

import (
	"fmt"
	"strings"

	"github.com/statuswire/statuswire/internal/layout"
	"github.com/statuswire/statuswire/internal/natsconf"
)

func (e *Engine) folder() layout.Folder {
	return layout.Folder{
		Dir: e.conf.Server.StoreDir, Status: natsconf.AccountStatus, State: natsconf.AccountState, System: natsconf.AccountSystem,
		StateStreams: stateStreams(), Clustered: e.conf.Clustered(),
	}
}

// readyFolder makes sure that a server may start on what is stored. first is true when that
// does not come from a cluster.
func (e *Engine) readyFolder() (first bool, err error) {
	folder := e.folder()
	if first, err = folder.KeepApart(); err != nil {
		return first, err
	}
	moved, err := folder.TakeAlong()
	if err != nil {
		return first, fmt.Errorf("the streams of an earlier version: %w", err)
	}
	if len(moved) > 0 {
		e.logger.Warn("streams of an earlier version were moved to the account that they belong to now",
			"account", natsconf.AccountState, "streams", strings.Join(moved, ", "))
	}
	return first, nil
}

// pinFolder pins what a server of a cluster stores in. A failure, as of a full disk, is no
// reason not to serve.
func (e *Engine) pinFolder() {
	if !e.conf.Clustered() || !e.Stores() {
		return
	}
	if err := e.folder().Pin(); err != nil {
		e.logger.Warn("cannot write into the folder of the streams: a restore may fail until the next start", "error", err)
	}
}
