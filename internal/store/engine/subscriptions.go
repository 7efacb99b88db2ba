package engine

import (
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/natsconf"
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

// OperatorsSubscribe reports whether an operator or viewer subscribes to the literal subject.
// nats-server 2.15.2 reports other nodes' subscriptions only as interest, so one on another
// node is missed while any wildcard subscription also matches the subject.
func (e *Engine) OperatorsSubscribe(subject string) bool {
	srv, err := e.dialableServer()
	if err != nil {
		return false
	}
	for _, name := range []string{natsconf.AccountOperators, natsconf.AccountViewers} {
		account, err := srv.LookupAccount(name)
		if err != nil || !account.SubscriptionInterest(subject) {
			continue
		}
		if sibling := subject + "_"; !account.SubscriptionInterest(sibling) { // no wildcard subscription explains the interest
			return true
		}
		local, err := srv.Subsz(&server.SubszOptions{Account: name, Test: subject, Subscriptions: true})
		if err == nil && slices.ContainsFunc(local.Subs, func(s server.SubDetail) bool { return s.Subject == subject }) {
			return true
		}
	}
	return false
}
