package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/ops/natscli"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// keyCommand groups the commands that manage keys.
type keyCommand struct {
	Create keyCreateCommand `cmd:"" help:"Create a named key with the role operator, viewer, manager, service or responder."`
	List   keyListCommand   `cmd:"" help:"List keys."`
	Rotate keyRotateCommand `cmd:"" help:"Replace the bearer token of a key, and print the new one."`
	Revoke keyRevokeCommand `cmd:"" aliases:"end" help:"Revoke a key permanently, with its connections and links."`
}

type keyCreateCommand struct {
	adminFlags
	Name                keyName    `arg:"" help:"Key name, also used in the audit log: 1 to 32 characters from a-z 0-9 _ -, starting with a letter."`
	Role                string     `required:"" enum:"operator,viewer,manager,service,responder" placeholder:"ROLE" help:"One of operator (administers), viewer (read-only), manager (manages conversations and their members, and can read them through links), service (publishes statuses) or responder (serves an external directory)."`
	Category            []category `sep:"none" placeholder:"NAME" help:"Restrict a service key to publishing in this category. May be repeated."`
	Conversation        []idPrefix `sep:"none" placeholder:"PREFIX" help:"Restrict a service key to publishing to conversation ids with this prefix. Such a key cannot subscribe. May be repeated."`
	ActForUsers         bool       `help:"Let a service key cancel runs and answer questions in the name of any user who has access."`
	ManageConversations bool       `help:"Let a service key create, change and delete its conversations on the public HTTP port, and read them through links. Needs --bearer."`
	Bearer              bool       `help:"Print a bearer token for the HTTP API, once, instead of writing an nkey for NATS."`
	PrintSeed           bool       `help:"Print the nkey seed, once, instead of writing it to the data directory. Use this in a container."`
}

func (c *keyCreateCommand) request(public string) admin.CreateKeyRequest {
	return admin.CreateKeyRequest{
		Name: string(c.Name), Role: c.Role, Categories: categories(c.Category), Conversations: prefixes(c.Conversation), Public: public,
		ActForUsers: c.ActForUsers, ManageConversations: c.ManageConversations,
	}
}

// Run generates and saves a seed, and registers the public key with the server.
func (c *keyCreateCommand) Run(ctx context.Context, std streams) error {
	if len(c.Category)+len(c.Conversation) > 0 && c.Role != string(keyring.RoleService) {
		return &usageError{"--category and --conversation require --role service: other roles do not publish statuses"}
	}
	if (c.ActForUsers || c.ManageConversations) && c.Role != string(keyring.RoleService) {
		return &usageError{"--act-for-users and --manage-conversations require --role service"}
	}
	if c.ManageConversations && !c.Bearer {
		return &usageError{"--manage-conversations requires --bearer: over NATS, use --role manager"}
	}
	if c.Bearer && c.PrintSeed {
		return &usageError{"--print-seed does not apply to --bearer, which prints a token"}
	}
	if err := c.create(ctx, std); err != nil {
		return err
	}
	manages := c.ManageConversations || c.Role == string(keyring.RoleManager)
	if manages && !c.JSON {
		fmt.Fprintln(std.err, "statuswire: this key can make read-only links, and so read the conversations that it manages")
	}
	return nil
}

func (c *keyCreateCommand) create(ctx context.Context, std streams) error {
	name := keyring.Name(c.Name)
	if c.PrintSeed {
		return c.createAndPrintSeed(ctx, std)
	}
	if c.Bearer {
		return c.createBearer(ctx, std)
	}
	return c.withCaller(func(caller *caller) error {
		pair, err := keys.CreateNamed(c.Data, string(name))
		if errors.Is(err, os.ErrExist) {
			return fmt.Errorf("%s already exists: choose another name, or move that file", keys.NamedFile(c.Data, string(name)))
		}
		if err != nil {
			return err
		}
		created, err := c.register(ctx, caller, pair)
		if err != nil {
			return err
		}
		if caller.nc != nil { // the NATS address of a remote server is not known
			if err := natscli.WriteNamedContext(c.Data, caller.access, string(name), "Statuswire: "+c.Role+" "+string(name), name.InboxPrefix()); err != nil {
				return err
			}
		}
		return c.print(std.out, created)
	})
}

// register sends the public key to the server. It removes the seed file if the server rejected
// the key, and keeps it if the outcome is unknown.
func (c *keyCreateCommand) register(ctx context.Context, caller *caller, pair nkeys.KeyPair) (admin.KeyInfo, error) {
	file := keys.NamedFile(c.Data, string(c.Name))
	public, err := pair.PublicKey()
	if err != nil {
		return admin.KeyInfo{}, errors.Join(err, os.Remove(file))
	}
	created, err := caller.client.CreateKey(ctx, c.request(public))
	err = caller.explainError(err)
	switch {
	case err == nil:
		return created, nil
	case wasRejected(err):
		return admin.KeyInfo{}, errors.Join(err, os.Remove(file))
	}
	return admin.KeyInfo{}, fmt.Errorf("%w: the key may have been created (check `statuswire key list`); its seed is in %s", err, file)
}

// wasRejected reports whether the request definitely had no effect: the server rejected it or
// never received it.
func wasRejected(err error) bool {
	for _, refusal := range []error{
		admin.ErrBadRequest, admin.ErrKeyExists, admin.ErrKeyInvalid, admin.ErrKeyBuiltIn, admin.ErrTooManyKeys, adminclient.ErrNoService, errNotAllowed,
	} {
		if errors.Is(err, refusal) {
			return true
		}
	}
	return false
}

// keyCreateOutput is the JSON output of key create.
type keyCreateOutput struct {
	admin.KeyInfo
	File        string `json:"file"` // path of the seed file
	InboxPrefix string `json:"inbox_prefix"`
}

func (c *keyCreateCommand) print(out io.Writer, created admin.KeyInfo) error {
	file := keys.NamedFile(c.Data, created.Name)
	prefix := keyring.Name(created.Name).InboxPrefix()
	if c.JSON {
		return printJSON(out, keyCreateOutput{created, file, prefix})
	}
	_, err := fmt.Fprintf(out, "created %s: %s\nseed          %s\ninbox prefix  %s\n", created.Name, roleText(created), file, prefix)
	if err == nil && c.Server == "" {
		_, err = fmt.Fprintf(out, "try           XDG_CONFIG_HOME=%s nats --context %s %s\n", shellQuote(c.Data), created.Name, exampleCommand(created))
	}
	return err
}

// exampleCommand returns a nats CLI command that the key is allowed to run.
func exampleCommand(k admin.KeyInfo) string {
	switch {
	case k.Role == string(keyring.RoleOperator):
		return "req admin.key.list." + k.Name + " '{}'"
	case k.Role == string(keyring.RoleViewer):
		return "req admin.session.list." + k.Name + " '{}'"
	case k.Role == string(keyring.RoleManager):
		return "req admin.conversation.list." + k.Name + " '{}'"
	case k.Role == string(keyring.RoleResponder):
		return "sub directory.check" // shows the incoming requests
	case len(k.Conversations) > 0:
		return "rtt"
	case len(k.Categories) > 0:
		return "sub 'status.*." + string(k.Categories[0]) + "'"
	}
	return "sub 'status.*.*'"
}

func roleText(k admin.KeyInfo) string {
	text := k.Role
	if len(k.Categories) > 0 {
		text += " of " + formatList(k.Categories)
	}
	if len(k.Conversations) > 0 {
		text += " for conversations " + formatPrefixes(k.Conversations)
	}
	if extra := extraPermissions(k); extra != "" {
		text += " (" + extra + ")"
	}
	return text
}

// extraPermissions names the flags that widen a key's role.
func extraPermissions(k admin.KeyInfo) string {
	var flags []string
	if k.ActForUsers {
		flags = append(flags, "act-for-users")
	}
	if k.ManageConversations {
		flags = append(flags, "manage-conversations")
	}
	return strings.Join(flags, ",")
}

// formatPrefixes formats id prefixes with an ellipsis, as in "acme-…".
func formatPrefixes(list []keyring.Prefix) string {
	var all []string
	for _, p := range list {
		all = append(all, string(p)+"…")
	}
	return formatList(all)
}

type keyListCommand struct {
	adminFlags
}

// Run lists the keys.
func (c *keyListCommand) Run(ctx context.Context, std streams) error {
	return printList(ctx, c.adminFlags, std.out, (*adminclient.Client).Keys, func(list []admin.KeyInfo) error {
		table := tabwriter.NewWriter(std.out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "NAME\tROLE\tCATEGORIES\tCONVERSATIONS\tCREATED\tPUBLIC KEY")
		for _, k := range list {
			created := "in DIR/keys"
			if !k.BuiltIn {
				created = k.Created.Format(time.RFC3339)
			}
			categoryText := "all"
			prefixText := "all"
			if k.Role != string(keyring.RoleService) {
				// These roles do not publish.
				categoryText = "-"
				prefixText = "-"
			}
			if len(k.Categories) > 0 {
				categoryText = formatList(k.Categories)
			}
			if len(k.Conversations) > 0 {
				prefixText = formatPrefixes(k.Conversations)
			}
			public := quoteIfNeeded(k.Public)
			if k.Bearer {
				public = "(bearer token)"
			}
			role := quoteIfNeeded(k.Role)
			if extra := extraPermissions(k); extra != "" {
				role += "+" + extra
			}
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", quoteIfNeeded(k.Name), role, categoryText, prefixText, created, public)
		}
		return table.Flush()
	})
}

type keyRevokeCommand struct {
	adminFlags
	Name string `arg:"" help:"Key name."`
}

// Run revokes the key and removes its seed and nats CLI context from the data directory.
func (c *keyRevokeCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		revoked, err := client.EndKey(ctx, c.Name)
		if err != nil {
			return err
		}
		removed, err := c.removeFiles(revoked)
		if err != nil {
			return fmt.Errorf("revoked %s, but cannot remove its file: %w", revoked.Name, err)
		}
		if c.JSON {
			return printJSON(std.out, revoked)
		}
		text := ""
		if len(removed) > 0 {
			text = "; removed " + strings.Join(removed, " and ")
		}
		_, err = fmt.Fprintf(std.out, "revoked %s%s\n", revoked.Name, text)
		return err
	})
}

// removeFiles removes the seed file and its nats CLI context, if the seed belongs to the
// revoked key.
func (c *keyRevokeCommand) removeFiles(revoked admin.KeyInfo) (removed []string, err error) {
	if _, err := keyring.ParseName(revoked.Name); err != nil {
		return nil, nil // not a valid key file name
	}
	pair, err := keys.ReadNamed(c.Data, revoked.Name)
	if err != nil {
		return nil, nil // missing or not a key
	}
	if public, err := pair.PublicKey(); err != nil || public != revoked.Public {
		return nil, nil
	}
	for _, file := range []string{keys.NamedFile(c.Data, revoked.Name), natscli.ContextFile(c.Data, revoked.Name)} {
		switch err := os.Remove(file); {
		case err == nil:
			removed = append(removed, filepath.Clean(file))
		case !errors.Is(err, os.ErrNotExist):
			return removed, err
		}
	}
	return removed, nil
}
