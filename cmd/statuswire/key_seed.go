package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/keyring"
)

// createAndPrintSeed implements key create --print-seed. It writes no file, and only the seed to
// standard output.
func (c *keyCreateCommand) createAndPrintSeed(ctx context.Context, std streams) error {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return err
	}
	seed, seedErr := pair.Seed()
	public, publicErr := pair.PublicKey()
	if err := errors.Join(seedErr, publicErr); err != nil {
		return err
	}
	return c.withCaller(func(caller *caller) error {
		created, err := caller.client.CreateKey(ctx, c.request(public))
		if err = caller.explainError(err); wasRejected(err) {
			return err
		}
		if err != nil {
			return fmt.Errorf("%w: if `statuswire key list` shows the key, revoke it, because its seed is lost", err)
		}
		prefix := keyring.Name(created.Name).InboxPrefix()
		if c.JSON {
			return printJSON(std.out, struct {
				admin.KeyInfo
				Seed        string `json:"seed"`
				InboxPrefix string `json:"inbox_prefix"`
			}{created, string(seed), prefix})
		}
		fmt.Fprintf(std.err, "created %s: %s, with the inbox prefix %s; store the seed now, because it is not shown again\n", created.Name, roleText(created), prefix)
		_, err = fmt.Fprintf(std.out, "%s\n", seed)
		return err
	})
}
