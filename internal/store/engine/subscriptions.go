package engine

import (
	"fmt"

	"github.com/nats-io/nats-server/v2/server"
)

// Subscription describes one subscription of a connection.
type Subscription struct{ Subject, Queue string }

// MaxSubscriptions returns the subscription limit that nats.conf sets for an internal
// connection, or 0 for no limit.
func (e *Engine) MaxSubscriptions() int { return e.conf.MaxSubscriptions }

// SubscriptionsOf returns the subscriptions that the server holds for a client ID.
func (e *Engine) SubscriptionsOf(clientID uint64) ([]Subscription, error) {
	srv, err := e.dialableServer()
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
