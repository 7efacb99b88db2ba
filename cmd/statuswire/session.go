package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// sessionCommand groups the commands that manage client connections.
type sessionCommand struct {
	List sessionListCommand `cmd:"" help:"List client connections."`
	Kick kickCommand        `cmd:"" help:"Close a user's connections. The user can log in again."`
}

type sessionListCommand struct {
	adminFlags
	User userID `placeholder:"ID" help:"List only this user's connections."`
}

// Run lists the sessions.
func (c *sessionListCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		list, silent, err := client.Sessions(ctx, status.UserID(c.User))
		if err != nil {
			return err
		}
		warnMissingNodes(std.err, silent)
		if c.JSON {
			return printJSON(std.out, list...)
		}
		return printSessions(std.out, list, time.Now())
	})
}

func printSessions(w io.Writer, list []session.Info, now time.Time) error {
	const header = "ID\tUSER\tADDRESS\tAGE\tCLIENT\tCONVERSATIONS\tSUBSCRIPTIONS\tDELIVERED\tQUEUE\tRTT\tCHANGES"
	return printRows(w, list, "no sessions", header, func(i session.Info) string {
		return fmt.Sprintf("%v\t%s\t%s\t%s\t%s\t%s\t%d\t%d\t%d\t%s\t%d", i.ID, quoteIfNeeded(i.User), i.Address, age(now, i.ConnectedAt), formatClient(i),
			formatList(i.Conversations), len(i.Subscriptions), i.Delivered, i.QueueBytes, rtt(i), i.SubscriptionChanges)
	})
}

// warnMissingNodes lists the nodes that did not reply and are missing from the output.
func warnMissingNodes(w io.Writer, nodes []string) {
	if len(nodes) > 0 {
		fmt.Fprintf(w, "statuswire: results are incomplete: no reply from %s\n", strings.Join(nodes, ", "))
	}
}

func age(now, since time.Time) string {
	if since.IsZero() {
		return "-"
	}
	return max(0, now.Sub(since)).Round(time.Second).String()
}

// formatClient returns the client library's language and version, and the connection name.
func formatClient(i session.Info) string {
	text := ""
	for _, word := range []string{i.Lang, i.Version, i.Name} {
		if word == "" {
			continue
		}
		if text != "" {
			text += " "
		}
		text += quoteIfNeeded(word)
	}
	if text == "" {
		return "-"
	}
	return text
}

func rtt(i session.Info) string {
	if i.RTTMilliseconds == 0 {
		return "-"
	}
	return strconv.FormatFloat(i.RTTMilliseconds, 'f', 1, 64) + "ms"
}

type kickCommand struct {
	adminFlags
	User   userID `required:"" placeholder:"ID" help:"User whose connections to close."`
	Reason string `placeholder:"TEXT" help:"Close reason to send to the clients."`
}

// Run kicks the user.
func (c *kickCommand) Run(ctx context.Context, std streams) error {
	c.Reason = c.secrets(std).Text(c.Reason)
	if len(c.Reason) > admin.MaxReasonBytes {
		return &usageError{fmt.Sprintf("--reason has %d bytes: at most %d fit into a close frame", len(c.Reason), admin.MaxReasonBytes)}
	}
	return c.withClient(func(client *adminclient.Client) error {
		kicked, err := client.Kick(ctx, status.UserID(c.User), c.Reason)
		if err != nil {
			return err
		}
		err = c.printResult(std.out, kicked, "closed the connections of %s (%d)\n", quoteIfNeeded(c.User), kicked.Kicked)
		if len(kicked.Silent) > 0 {
			err = errors.Join(err, fmt.Errorf("no reply from %s: %s may still be connected there; try again", strings.Join(kicked.Silent, ", "), quoteIfNeeded(c.User)))
		}
		return err
	})
}
