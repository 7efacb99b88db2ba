package main

import (
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/status"
)

// tokenSelector selects tokens by id or by user.
type tokenSelector struct {
	JTI  string `name:"jti" placeholder:"ID" help:"Select the token with this jti claim."`
	User userID `placeholder:"ID" help:"Select this user's tokens."`
}

func (s tokenSelector) check() error {
	if (s.JTI == "") == (s.User == "") {
		return &usageError{"specify either --jti for one token or --user for a user's tokens"}
	}
	return nil
}

func (s tokenSelector) tokens() revocation.Tokens {
	return revocation.Tokens{User: status.UserID(s.User), TokenID: s.JTI}
}

type tokenRevokeCommand struct {
	adminFlags
	tokenSelector
	Before timeFlag `placeholder:"TIME" help:"With --user, revoke tokens whose iat claim is missing or before this time, such as 2024-01-19T12:00:00Z. Default: now."`
	Until  timeFlag `placeholder:"TIME" help:"Keep the revocation until this time, by which the tokens must have expired. Default: one year from now."`
}

// Run revokes the selected tokens.
func (c *tokenRevokeCommand) Run(ctx context.Context, std streams) error {
	if err := c.check(); err != nil {
		return err
	}
	if c.JTI != "" && !time.Time(c.Before).IsZero() {
		return &usageError{"--before requires --user and cannot be combined with --jti"}
	}
	return c.withClient(func(client *adminclient.Client) error {
		e, err := client.Revoke(ctx, revocation.Request{Tokens: c.tokens(), Before: time.Time(c.Before), Until: time.Time(c.Until)})
		if err != nil {
			return err
		}
		return c.printResult(std.out, e, "revoked %s, in effect until %s\n", describeRevocation(e), e.Until.Format(time.RFC3339))
	})
}

func describeRevocation(e revocation.Entry) string {
	if e.TokenID != "" {
		return "the token " + quoteIfNeeded(e.TokenID)
	}
	return "the tokens of " + quoteIfNeeded(e.User) + " issued before " + e.Before.Format(time.RFC3339)
}

type tokenRestoreCommand struct {
	adminFlags
	tokenSelector
}

// Run undoes the revocation of the selected tokens.
func (c *tokenRestoreCommand) Run(ctx context.Context, std streams) error {
	if err := c.check(); err != nil {
		return err
	}
	return c.withClient(func(client *adminclient.Client) error {
		existed, err := client.Restore(ctx, c.tokens())
		if err != nil {
			return err
		}
		return printUndoResult(std.out, c.JSON, existed, "restored", "no matching revocation")
	})
}

type tokenListCommand struct{ adminFlags }

// Run lists the token revocations.
func (c *tokenListCommand) Run(ctx context.Context, std streams) error {
	return printList(ctx, c.adminFlags, std.out, (*adminclient.Client).RevokedTokens, func(list []revocation.Entry) error {
		return printRows(std.out, list, "no tokens are revoked", "USER\tTOKEN\tBEFORE\tUNTIL\tSINCE\tBY", func(e revocation.Entry) string {
			before := "-"
			if !e.Before.IsZero() {
				before = e.Before.Format(time.RFC3339)
			}
			return fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%s", orDash(string(e.User)), orDash(e.TokenID), before,
				e.Until.Format(time.RFC3339), e.Created.Format(time.RFC3339), e.By)
		})
	})
}
