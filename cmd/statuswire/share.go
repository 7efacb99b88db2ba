package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// linkFlags describe a new read-only link.
type linkFlags struct {
	ExpiresIn time.Duration `default:"7d" placeholder:"7d" help:"Time after which the link stops working, at most 90d. Default: ${default}."`
	PublicURL string        `name:"public-url" placeholder:"URL" help:"The server's address in the link. Default: the address that this command uses."`
}

func (f linkFlags) check() error {
	if _, err := httpclient.ParseBase(f.PublicURL, "the server, such as https://status.example.com"); err != nil && f.PublicURL != "" {
		return &usageError{"--public-url: " + err.Error()}
	}
	return checkDuration("--expires-in", f.ExpiresIn, time.Second, 90)
}

// linkSubject is what a new link shows.
type linkSubject struct {
	conversation conversationID
	run          string // empty for the whole conversation
	isStarting   bool   // this process starts the run, so it may not exist yet
}

// create returns the URL of a new link. It tells the user what the link shows, and for how long.
func (f linkFlags) create(ctx context.Context, std streams, target shellTarget, subject linkSubject) (string, error) {
	c := subject.conversation
	run := subject.run
	var link sharelink.Shared
	fields := map[string]any{"run": run, "expires_in": f.ExpiresIn.String()}
	base, err := target.manage(ctx, c, linkRequest{"conversation.share", http.MethodPost, "/links", fields}, &link)
	if err != nil {
		return "", err
	}
	fmt.Fprintf(std.err, "statuswire: anyone with the link can read %s, until %s\n", describeLink(c, link), link.ExpiresAt.Format(time.RFC3339))
	if subject.isStarting {
		link.Warnings = slices.DeleteFunc(link.Warnings, func(w string) bool { return w == sharelink.MissingRunWarning(run) })
	}
	std.warnAll(link.Warnings)
	fmt.Fprintf(std.err, "statuswire: to revoke it: statuswire share %s --revoke %s\n", c, link.ID)
	return strings.TrimSuffix(cmp.Or(f.PublicURL, base), "/") + link.PathTo(run), nil
}

// describeLink goes by the reply, because an earlier server shares the whole conversation in any case.
func describeLink(c conversationID, link sharelink.Shared) string {
	shown := fmt.Sprintf("the whole conversation %s, with all its runs", c)
	if link.Run != "" {
		shown = fmt.Sprintf("the run %q of %s, with its steps", link.Run, c)
	}
	if len(link.Categories) > 0 {
		shown += fmt.Sprintf(", but only in the key's categories %v", link.Categories)
	}
	return shown
}

type shareCommand struct {
	retryFlags
	linkFlags
	Conversation conversationID `arg:"" optional:"" help:"Conversation id. Only --revoke with a URL needs none."`
	RunID        string         `arg:"" optional:"" name:"run" help:"The run that the link shows and keeps, with its steps. Default: the whole conversation."`
	Revoke       *string        `xor:"revoke" placeholder:"ID|URL" help:"Revoke the link with this id or URL instead."`
	RevokeAll    bool           `xor:"revoke" help:"Revoke all links of the conversation instead."`
}

// Run prints a new link, or revokes links.
func (c *shareCommand) Run(ctx context.Context, std streams) error {
	switch err := cmp.Or(c.check(), c.resolveLink()); {
	case err != nil:
		return err
	case c.Conversation == "":
		return &usageError{`expected "<conversation>"`}
	case c.RunID != "" && !status.ValidRunID(c.RunID):
		return &usageError{"<run>: use 1 to 256 bytes of text without control characters"}
	case c.RunID != "" && c.RevokeAll:
		return &usageError{"--revoke-all takes no run, because it ends every link of the conversation: to end one link, use --revoke"}
	}
	return c.withClient(ctx, c.Conversation, func(ctx context.Context, _ apiclient.Client) error {
		switch {
		case c.Revoke != nil:
			request := linkRequest{"conversation.unshare", http.MethodDelete, "/links/" + url.PathEscape(*c.Revoke), map[string]any{"link": *c.Revoke}}
			_, err := c.target().manage(ctx, c.Conversation, request, &struct{}{})
			return err
		case c.RevokeAll:
			return c.revokeAll(ctx, std)
		}
		link, err := c.create(ctx, std, c.target(), linkSubject{conversation: c.Conversation, run: c.RunID})
		if err == nil {
			_, err = fmt.Fprintln(std.out, link)
		}
		return err
	})
}

// resolveLink replaces the value of --revoke with the link's id, so that no secret is sent.
func (c *shareCommand) resolveLink() error {
	if c.Revoke == nil {
		return nil
	}
	id, conversation, ok := sharelink.ParseReference(*c.Revoke)
	switch {
	case ok:
		c.Revoke = &id
		c.Conversation = cmp.Or(c.Conversation, conversationID(conversation))
	case *c.Revoke == "" || strings.ContainsAny(*c.Revoke, "./"):
		return &usageError{"--revoke needs the link's id, or its whole URL in quotes: if you have neither, use --revoke-all"}
	}
	return nil
}

func (c *shareCommand) revokeAll(ctx context.Context, std streams) error {
	var reply struct{ Revoked int }
	request := linkRequest{"conversation.unshare-all", http.MethodDelete, "/links", map[string]any{}}
	if _, err := c.target().manage(ctx, c.Conversation, request, &reply); err != nil {
		return err
	}
	if reply.Revoked == 0 {
		std.warn(fmt.Errorf("the server knows of no active link to %s: check the id, unless its links are from release 0.6", c.Conversation))
	}
	_, err := fmt.Fprintf(std.out, "revoked all links of %s (%d)\n", c.Conversation, reply.Revoked)
	return err
}

// linkRequest is an operation of the admin service, and its route below a conversation.
type linkRequest struct {
	operation, method, path string
	fields                  map[string]any
}

// manage sends a request that the built-in service key may not send, and returns the server's address.
// With a data directory, it therefore uses the operator's key.
func (t shellTarget) manage(ctx context.Context, c conversationID, request linkRequest, reply any) (address string, err error) {
	server, err := t.settings()
	if err != nil {
		return "", err
	}
	if t.dataDir == "" {
		return server.URL, t.manageOverHTTP(ctx, c, request, reply)
	}
	if server, err = t.locate(server); err != nil {
		return "", err
	}
	operator, err := dial(t.dataDir, admin.OperatorName)
	if err != nil {
		return "", err
	}
	defer operator.close()
	request.fields["id"] = c
	err = adminrpc.Caller{Conn: operator.nc, Name: operator.key}.Call(ctx, request.operation, request.fields, reply)
	return server.URL, operator.explainError(err)
}

func (t shellTarget) manageOverHTTP(ctx context.Context, c conversationID, request linkRequest, reply any) error {
	var body []byte
	if request.method == http.MethodPost {
		body, _ = json.Marshal(request.fields) // strings always encode
	}
	transport := t.transport()
	data, err := apiclient.Retry(ctx, apiclient.Retries{}, func(ctx context.Context) ([]byte, error) {
		return transport.Call(ctx, request.method, status.ConversationID(c), request.path, nil, body)
	})
	if err != nil {
		return err
	}
	return json.Unmarshal(data, reply)
}
