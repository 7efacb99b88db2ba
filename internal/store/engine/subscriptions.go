package engine

import (
	"fmt"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// Subscription is one that a connection has.
type Subscription struct{ Subject, Queue string }

// MaxSubscriptions is how many subscriptions one connection of our own parts may have,
// by nats.conf; 0 for any number.
func (e *Engine) MaxSubscriptions() int { return e.conf.MaxSubscriptions }

// SubscriptionsOf returns what the server has for the connection with the client id.
func (e *Engine) SubscriptionsOf(clientID uint64) ([]Subscription, error) {
	srv, err := e.dialable()
	if err != nil {
		return nil, err
	}
	report, err := srv.Connz(&server.ConnzOptions{CID: clientID, Subscriptions: true, SubscriptionsDetail: true})
	if err != nil {
		return nil, err
	}
	if len(report.Conns) != 1 {
		return nil, fmt.Errorf("the server has no connection %d", clientID)
	}
	var all []Subscription
	for _, s := range report.Conns[0].SubsDetail {
		all = append(all, Subscription{s.Subject, s.Queue})
	}
	return all, nil
}

// OperatorsSubscribe reports whether an operator or viewer, on any node, subscribes to
// subject. Wildcard subscriptions that also match the subject except do not count.
func (e *Engine) OperatorsSubscribe(subject, except string) bool {
	srv, err := e.dialable()
	if err != nil {
		return false
	}
	for _, name := range []string{natsconf.AccountOperators, natsconf.AccountViewers} {
		if account, err := srv.LookupAccount(name); err == nil && account.Interest(subject) > account.Interest(except) {
			return true
		}
	}
	return false
}
