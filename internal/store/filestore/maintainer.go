package filestore

import (
	"reflect"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// passInterval is about the longest that a new copy of a stream uses the server's own block size.
const passInterval = 100 * time.Millisecond

// Maintainer keeps the blocks of one stream small. It polls, because the server also creates stores
// by itself, for a restore or a new replica. It is safe for concurrent use.
type Maintainer struct {
	srv             *server.Server
	account, stream string
	tasks           lifecycle.Group
}

// StartMaintainer starts a Maintainer. The server need not be running yet.
func StartMaintainer(srv *server.Server, account, stream string) *Maintainer {
	m := &Maintainer{srv: srv, account: account, stream: stream}
	m.tasks.Go(func() {
		for pause.UntilAligned(m.tasks.Done(), passInterval) {
			m.Maintain()
		}
	})
	return m
}

// Stop returns when the Maintainer's goroutine has ended.
func (m *Maintainer) Stop() { m.tasks.Stop() }

// Maintain sets the size of the next blocks.
func (m *Maintainer) Maintain() {
	store := Find(m.srv, m.account, m.stream)
	if store != nil && canSetBlockSize(reflect.TypeOf(store)) {
		setBlockSize(store)
	}
}
