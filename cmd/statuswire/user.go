package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/status"
)

// userCommand groups the commands that block and unblock users.
type userCommand struct {
	Block   userBlockCommand   `cmd:"" help:"Block a user: close their connections and reject their logins."`
	Unblock userUnblockCommand `cmd:"" help:"Unblock a user."`
	List    userListCommand    `cmd:"" help:"List blocked users."`
}

type userBlockCommand struct {
	adminFlags
	ID      userID `arg:"" help:"User id."`
	Reason  string `placeholder:"TEXT" help:"Reason for operators and the audit log. The user does not see it."`
	Message string `placeholder:"TEXT" help:"Message to send to the user's clients."`
}

// Run blocks the user.
func (c *userBlockCommand) Run(ctx context.Context, std streams) error {
	secrets := c.secrets(std)
	request := admin.BlockRequest{User: status.UserID(c.ID), Reason: secrets.Text(c.Reason), Message: secrets.Text(c.Message)}
	for flag, text := range map[string]string{"--reason": request.Reason, "--message": request.Message} {
		if len(text) > revocation.MaxReasonBytes {
			return &usageError{fmt.Sprintf("%s has %d bytes: the maximum is %d", flag, len(text), revocation.MaxReasonBytes)}
		}
	}
	return c.withClient(func(client *adminclient.Client) error {
		e, err := client.Block(ctx, request)
		if err != nil {
			return err
		}
		return c.printResult(std.out, e, "blocked %s\n", quoteIfNeeded(c.ID))
	})
}

type userUnblockCommand struct {
	adminFlags
	ID userID `arg:"" help:"User id."`
}

// Run unblocks the user.
func (c *userUnblockCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		existed, err := client.Unblock(ctx, status.UserID(c.ID))
		if err != nil {
			return err
		}
		return printUndoResult(std.out, c.JSON, existed, "unblocked "+quoteIfNeeded(c.ID), quoteIfNeeded(c.ID)+" was not blocked")
	})
}

// printUndoResult prints the result of unblock or restore.
func printUndoResult(out io.Writer, json, existed bool, message, notFoundMessage string) error {
	if json {
		return printJSON(out, admin.GivenBackResponse{Was: existed})
	}
	if !existed {
		message = notFoundMessage
	}
	_, err := fmt.Fprintln(out, message)
	return err
}

type userListCommand struct{ adminFlags }

// Run lists the blocked users.
func (c *userListCommand) Run(ctx context.Context, std streams) error {
	return printList(ctx, c.adminFlags, std.out, (*adminclient.Client).BlockedUsers, func(list []revocation.Entry) error {
		return printRows(std.out, list, "no users are blocked", "USER\tSINCE\tBY\tREASON\tMESSAGE", func(e revocation.Entry) string {
			return fmt.Sprintf("%s\t%s\t%s\t%s\t%s", quoteIfNeeded(e.User), e.Created.Format(time.RFC3339), e.By, orDash(e.Reason), orDash(e.Message))
		})
	})
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return quoteIfNeeded(s)
}
