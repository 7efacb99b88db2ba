// Package warmup makes the first request into each account that answers other accounts.
//
// nats-server 2.15.2 subscribes to an account's answers (_R_.<prefix>.>) while it hands on
// the first request, and lets others pass meanwhile: one that is answered before that
// subscription is there loses its answer without a word (newServiceReply). So it went for
// an operator's command, and would for the acknowledgement to a service with a limited key.
// 2.15.4, which needs Go 1.27, has the others wait; with it this package can go.
package warmup

import (
	"fmt"

	"github.com/nats-io/nats.go"
)

// Subject is prime.<account>, which nats.conf imports from the account and nobody answers.
func Subject(account string) string { return "prime." + account }

// Accounts sends a request on the Subject of each account. It returns when the server has
// handed on all.
func Accounts(nc *nats.Conn, accounts ...string) error {
	for _, account := range accounts {
		if err := nc.PublishRequest(Subject(account), nc.NewInbox(), nil); err != nil {
			return fmt.Errorf("the first request into account %s: %w", account, err)
		}
	}
	if err := nc.Flush(); err != nil {
		return fmt.Errorf("the first requests into the accounts: %w", err)
	}
	return nil
}
