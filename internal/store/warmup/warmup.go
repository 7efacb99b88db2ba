// Package warmup sends the first request into each account that exports services to others.
//
// nats-server subscribes to an account's replies (_R_.<prefix>.>) while it forwards the first
// request. Up to 2.15.3, it lost the replies to concurrent ones (newServiceReply). The released
// nats.conf files name this component's key and subjects.
package warmup

import (
	"fmt"

	"github.com/nats-io/nats.go"
)

// Subject returns prime.<account>, which nats.conf imports from the account and which has no
// responder.
func Subject(account string) string { return "prime." + account }

// Accounts sends a request on the Subject of each account, and returns once the server has
// processed them all.
func Accounts(nc *nats.Conn, accounts ...string) error {
	for _, account := range accounts {
		if err := nc.PublishRequest(Subject(account), nc.NewInbox(), nil); err != nil {
			return fmt.Errorf("warm-up request to account %s: %w", account, err)
		}
	}
	if err := nc.Flush(); err != nil {
		return fmt.Errorf("warm-up requests to the accounts: %w", err)
	}
	return nil
}
