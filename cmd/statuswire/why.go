package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

type whyCommand struct {
	serverFlags
	KeyTokenFile string         `env:"STATUSWIRE_TOKEN_FILE" placeholder:"FILE" help:"File with the bearer token of a key, for --server."`
	User         userID         `placeholder:"ID" help:"User id. Required without a token."`
	Conversation conversationID `placeholder:"ID" help:"Conversation that the user should see. Without a token, this or --subject is required."`
	Subject      string         `placeholder:"SUBJECT" help:"Subject to check instead, such as status.c1.engine."`
	Token        string         `placeholder:"TOKEN" help:"Explain why this token is accepted or refused; - reads it from standard input. With --subject, also check that subject for the token's user."`
	TokenFile    string         `placeholder:"FILE" help:"Like --token, read from a file. With --server and --user or --token, it stands for --key-token-file."`
	Queue        string         `placeholder:"NAME" help:"Queue group of the subscription."`
	Action       string         `placeholder:"subscribe|publish" enum:",subscribe,publish" default:"" help:"Operation to check. Default: publish for the request subjects edge.… and gateway.…, otherwise subscribe."`
}

func (c *whyCommand) checkFlags() error {
	switch hasToken := c.Token != "" || c.TokenFile != ""; {
	case hasToken && c.User != "", c.Token != "" && c.TokenFile != "":
		return errors.New("use only one of --user, --token and --token-file")
	case hasToken:
	case c.User == "" && c.Subject == "":
		return errors.New("missing flags: --user=ID and --subject=SUBJECT, or --token=TOKEN")
	case c.User == "":
		return errors.New("missing flags: --user=ID")
	case c.Subject == "":
		return errors.New("missing flags: --subject=SUBJECT")
	}
	return nil
}

// explain requests an explanation for the token, if there is one, and then for the subject.
func (c *whyCommand) explain(ctx context.Context, client *adminclient.Client, token string) (session.Explanation, error) {
	q := session.Question{User: status.UserID(c.User), Subject: c.Subject, Queue: c.Queue, Action: c.Action}
	if token == "" {
		return client.Why(ctx, q)
	}
	login, err := client.WhyToken(ctx, token)
	if err != nil || !login.Allowed || c.Subject == "" {
		return login, err
	}
	q.User = login.User
	q.Claim = login.Claim
	q.ClaimIssued = login.ClaimIssued
	x, err := client.Why(ctx, q)
	x.Steps = append(slices.DeleteFunc(login.Steps, func(s session.Step) bool { return s.Name == "verdict" }), x.Steps...)
	return x, err
}

// Run explains the server's current access decision, and why the user gets no statuses.
func (c *whyCommand) Run(ctx context.Context, std streams) (err error) {
	if c.Server != "" && c.TokenFile != "" && (c.User != "" || c.Token != "") {
		c.KeyTokenFile = c.TokenFile
		c.TokenFile = ""
	}
	if c.Server != "" && c.TokenFile != "" && c.KeyTokenFile == "" {
		return &usageError{"--token-file is the user's token here: name the key's token with --key-token-file, or add --user"}
	}
	if c.Conversation != "" {
		if c.Subject != "" {
			return &usageError{"use only one of --conversation and --subject"}
		}
		c.Subject = status.ConversationSubjects(status.ConversationID(c.Conversation))
	}
	if err := c.checkFlags(); err != nil {
		return &usageError{err.Error() + " (`statuswire --help` shows the commands)"}
	}
	var token string
	if c.User == "" {
		if token, err = c.readToken(std.in); err != nil {
			return err
		}
	}
	return adminFlags{c.serverFlags, c.KeyTokenFile}.withCaller(func(server *caller) error {
		x, err := c.explain(ctx, server.client, token)
		if err != nil {
			return err
		}
		warnMissingNodes(std.err, x.Silent)
		report := whyReport{Explanation: x}
		if q, ok := diagnosisQuestion(x.Question); ok {
			if report.Diagnosis, err = server.diagnose(ctx, q); err != nil {
				std.warn(fmt.Errorf("no diagnosis: %w", server.explainError(err)))
			}
		}
		if c.JSON {
			return printJSON(std.out, report)
		}
		return printReport(std.out, report)
	})
}

func printSteps(w io.Writer, steps []session.Step) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, step := range steps {
		name := step.Name
		if step.Node != "" {
			name = step.Node + " " + name
		}
		fmt.Fprintf(table, "%s\t%s\n", name, printable(step.Found))
		fmt.Fprintf(table, "\t  from: %s\n", printable(step.From))
	}
	return table.Flush()
}
