package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/keyring"
)

// createBearer implements key create --bearer. It writes no file.
func (c *keyCreateCommand) createBearer(ctx context.Context, std streams) error {
	if c.Role == string(keyring.RoleResponder) {
		return &usageError{"--bearer does not apply to --role responder: a responder connects over NATS"}
	}
	return c.withClient(func(client *adminclient.Client) error {
		created, err := client.CreateBearerKey(ctx, c.request(""))
		if errors.Is(err, admin.ErrKeyExists) {
			return fmt.Errorf("%w (`statuswire key rotate %s` replaces a lost token)", err, c.Name)
		}
		if err != nil {
			return err
		}
		return printToken(std, c.JSON, created, fmt.Sprintf("created %s: %s", created.Key.Name, roleText(created.Key)))
	})
}

type keyRotateCommand struct {
	adminFlags
	Name string `arg:"" help:"service, operator, or the name of a key that was created with --bearer."`
}

// Run replaces the token. The old one stops working at once.
func (c *keyRotateCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		rotated, err := client.RotateKey(ctx, c.Name)
		if err != nil {
			return err
		}
		return printToken(std, c.JSON, rotated, "rotated the token of "+rotated.Key.Name)
	})
}

// printToken writes only the token to standard output, so that it can be redirected to a token
// file.
func printToken(std streams, asJSON bool, reply admin.KeyTokenResponse, summary string) error {
	if asJSON {
		return printJSON(std.out, struct {
			admin.KeyInfo
			Token string `json:"token"`
		}{reply.Key, reply.Token})
	}
	if reply.Key.BuiltIn {
		fmt.Fprintf(std.err, "%s; each node updates its DIR/keys/%s.token\n", summary, reply.Key.Name)
	} else {
		fmt.Fprintf(std.err, "%s; store the token now, because it is not shown again\n", summary)
	}
	_, err := fmt.Fprintln(std.out, reply.Token)
	return err
}
