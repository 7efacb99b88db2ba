package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/ops/importfile"
	"github.com/statuswire/statuswire/status"
)

// conversationCommand groups the commands that manage conversations on a running server.
type conversationCommand struct {
	Create   createCommand   `cmd:"" help:"Create a conversation."`
	Delete   deleteCommand   `cmd:"" help:"Delete a conversation and its stored statuses."`
	List     listCommand     `cmd:"" help:"List conversations, ordered by id."`
	Show     showCommand     `cmd:"" help:"Show a conversation and its subscribers."`
	Add      addCommand      `cmd:"" help:"Add members to a conversation."`
	Remove   removeCommand   `cmd:"" help:"Remove members from a conversation."`
	Category categoryCommand `cmd:"" help:"Add and retire categories of a conversation."`
	Import   importCommand   `cmd:"" help:"Create or update conversations from CSV, JSON lines or a JSON array with the fields id, owner, members, categories and title."`
}

// adminFlags are the flags shared by commands that call the admin service.
type adminFlags struct {
	serverFlags
	TokenFile string `env:"STATUSWIRE_TOKEN_FILE" placeholder:"FILE" help:"File with the bearer token of a key, for --server."`
}

// serverFlags are adminFlags without --token-file, which has another meaning for why.
type serverFlags struct {
	dataFlag
	JSON bool `name:"json" help:"Print JSON, one object per line."`
	// As is "operator" or the name of a named key.
	As     string `default:"operator" env:"STATUSWIRE_KEY" placeholder:"KEY" help:"Key in DIR/keys to authenticate with. The audit log records its name. Default: ${default}."`
	Server string `env:"STATUSWIRE_SERVER" placeholder:"URL" help:"Use the admin HTTP API at this URL instead of the server of the data directory."`
	CAFile string `name:"ca-file" env:"STATUSWIRE_CA_FILE" placeholder:"FILE" help:"PEM certificates to trust for an https --server, instead of the system's."`
}

func (a adminFlags) dial() (*caller, error) {
	switch {
	case a.Server != "":
		return a.dialRemote()
	case a.TokenFile != "" || a.CAFile != "":
		return nil, &usageError{"a key's token file and --ca-file need --server"}
	}
	return dial(a.Data, a.As)
}

// withClient connects, calls f with the admin client, and disconnects.
func (a adminFlags) withClient(f func(*adminclient.Client) error) error {
	return a.withCaller(func(c *caller) error { return f(c.client) })
}

// withCaller is like withClient, but passes the caller, which f can use to interpret errors.
func (a adminFlags) withCaller(f func(*caller) error) error {
	c, err := a.dial()
	if err != nil {
		return err
	}
	defer c.close()
	return c.explainError(f(c))
}

// idArg is the conversation id argument.
type idArg struct {
	ID conversationID `arg:"" help:"Conversation id."`
}

type createCommand struct {
	adminFlags
	idArg
	Owner    userID     `required:"" placeholder:"USER" help:"User who owns the conversation."`
	Title    string     `placeholder:"TEXT" help:"Title for people, cut to 512 bytes."`
	Member   []userID   `sep:"none" placeholder:"USER" help:"Another user who has access. May be repeated."`
	Category []category `sep:"none" placeholder:"NAME" help:"Custom category, in addition to engine, tool, workflow, progress, error and info. May be repeated."`
}

// Run creates the conversation.
func (c *createCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		created, err := client.Create(ctx, admin.CreateRequest{
			ID:         status.ConversationID(c.ID),
			Owner:      status.UserID(c.Owner),
			Title:      c.secrets(std).Text(c.Title),
			Members:    users(c.Member),
			Categories: categories(c.Category),
		})
		if err != nil {
			return err
		}
		if len(created.Categories) > 0 {
			warnOfCategories(ctx, std, client, created.ID)
		}
		return c.printChange(std.out, "created", created)
	})
}

type deleteCommand struct {
	adminFlags
	idArg
}

// Run deletes the conversation.
func (c *deleteCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		purged, err := client.Delete(ctx, status.ConversationID(c.ID))
		if err != nil {
			return err
		}
		return c.printResult(std.out, admin.DeleteResponse{ID: status.ConversationID(c.ID), Purged: purged}, "deleted %s and its statuses (%d)\n", c.ID, purged)
	})
}

type listCommand struct {
	adminFlags
	Owner storedUserID `placeholder:"USER" help:"List only conversations owned by this user."`
}

// Run lists the conversations.
func (c *listCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		list, err := client.List(ctx, status.UserID(c.Owner))
		if err != nil {
			return err
		}
		if c.JSON {
			return printJSON(std.out, list...)
		}
		return printTable(std.out, list)
	})
}

type showCommand struct {
	adminFlags
	idArg
}

// showOutput is the JSON output of show, which import also accepts.
type showOutput struct {
	directory.Conversation
	Subscribers *session.Usage `json:"subscribers,omitempty"`
}

// Run shows the conversation and its subscribers.
func (c *showCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		found, err := client.Subscribers(ctx, status.ConversationID(c.ID))
		if err != nil {
			return err
		}
		warnMissingNodes(std.err, found.Silent)
		std.warnAll(found.Warnings)
		if c.JSON {
			return printJSON(std.out, showOutput{found.Conversation, found.Subscribers})
		}
		return printConversation(std.out, found.Conversation, found.Subscribers)
	})
}

type addCommand struct {
	adminFlags
	idArg
	Member []userID `required:"" sep:"none" placeholder:"USER" help:"User id. May be repeated."`
}

// Run adds the members.
func (c *addCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		return c.changeMembers(ctx, std.out, c.idArg, users(c.Member), client.AddMembers)
	})
}

type removeCommand struct {
	adminFlags
	idArg
	Member []storedUserID `required:"" sep:"none" placeholder:"USER" help:"User id. May be repeated."`
}

// Run removes the members.
func (c *removeCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		return c.changeMembers(ctx, std.out, c.idArg, users(c.Member), client.RemoveMembers)
	})
}

// changeMembers applies the change atomically and prints the result.
func (a adminFlags) changeMembers(ctx context.Context, out io.Writer, id idArg, members []status.UserID,
	change func(context.Context, status.ConversationID, ...status.UserID) (directory.Conversation, error)) error {
	updated, err := change(ctx, status.ConversationID(id.ID), members...)
	if err != nil {
		return err
	}
	return a.printChange(out, "changed", updated)
}

type importCommand struct {
	adminFlags
	File string `arg:"" placeholder:"FILE" help:"File to import, or - for standard input."`
}

// Run imports the file. Failed lines are reported and do not stop the import.
func (c *importCommand) Run(ctx context.Context, std streams) error {
	lines := std.in
	if c.File != "-" {
		file, err := os.Open(c.File)
		if err != nil {
			return fmt.Errorf("cannot import: %w", err)
		}
		defer file.Close()
		lines = file
	}
	return c.withClient(func(client *adminclient.Client) error {
		line := newProgress(std.err)
		sum, err := client.Import(ctx, lines, func(sum admin.ImportResponse) {
			line.show("importing: line %d, %d failed", sum.Lines, sum.Failed)
		})
		line.clear()
		if errors.Is(err, importfile.ErrFormat) {
			return err
		}
		for _, warning := range sum.Warnings {
			fmt.Fprintf(std.err, "statuswire: warning: %s\n", warning)
		}
		errs := []error{c.printSummary(std.out, sum)}
		for _, e := range sum.Errors {
			errs = append(errs, e)
		}
		if reported := len(sum.Errors); reported < sum.Failed {
			errs = append(errs, fmt.Errorf("and %d more lines failed", sum.Failed-reported))
		}
		return errors.Join(append(errs, err)...)
	})
}

func (c *importCommand) printSummary(out io.Writer, sum admin.ImportResponse) error {
	return c.printResult(out, sum, "created %d, updated %d, unchanged %d, failed %d\n", sum.Created, sum.Updated, sum.Unchanged, sum.Failed)
}
