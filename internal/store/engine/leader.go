package engine

import (
	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// LeadsStatus reports whether this node leads the stream STATUS. A single node always does.
func (e *Engine) LeadsStatus() bool {
	srv := e.running()
	return srv != nil && (!e.conf.Clustered() || srv.JetStreamIsStreamLeader(natsconf.AccountStatus, StreamStatus))
}

// LedStatusStore returns this node's copy of STATUS if LeadsStatus is true, and otherwise nil.
func (e *Engine) LedStatusStore() server.StreamStore {
	srv := e.running()
	if srv == nil || !e.LeadsStatus() {
		return nil
	}
	return filestore.Find(srv, natsconf.AccountStatus, StreamStatus)
}

// HasSubscriber reports whether any node subscribes to the subject in account STATUS.
func (e *Engine) HasSubscriber(subject string) bool {
	return e.hasSubscriber(natsconf.AccountStatus, subject)
}

// HasStateSubscriber is like HasSubscriber, for account STATE.
func (e *Engine) HasStateSubscriber(subject string) bool {
	return e.hasSubscriber(natsconf.AccountState, subject)
}

func (e *Engine) hasSubscriber(accountName, subject string) bool {
	srv := e.running()
	if srv == nil {
		return false
	}
	account, err := srv.LookupAccount(accountName)
	return err == nil && account.SubscriptionInterest(subject)
}
