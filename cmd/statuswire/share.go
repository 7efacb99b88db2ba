package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/protocol/apiclient"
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

// create returns a link, and the address that precedes its path. It tells the user what the link shows.
func (f linkFlags) create(ctx context.Context, std streams, target shellTarget, c conversationID) (link sharelink.Link, base string, err error) {
	base, err = target.manage(ctx, c, linkRequest{"conversation.share", http.MethodPost, "/links", map[string]any{"expires_in": f.ExpiresIn.String()}}, &link)
	if err != nil {
		return link, "", err
	}
	fmt.Fprintf(std.err, "statuswire: anyone with the link can read the whole conversation %s, with all its runs, until %s\n", c, link.ExpiresAt.Format(time.RFC3339))
	fmt.Fprintf(std.err, "statuswire: to revoke it: statuswire share %s --revoke %s\n", c, link.ID)
	return link, strings.TrimSuffix(cmp.Or(f.PublicURL, base), "/"), nil
}

type shareCommand struct {
	retryFlags
	linkFlags
	Conversation conversationID `arg:"" help:"Conversation id."`
	RunID        string         `arg:"" optional:"" name:"run" help:"The run that the link opens. Default: the list of runs."`
	Revoke       *string        `placeholder:"ID" help:"Revoke the link with this id instead."`
}

// Run prints a new link, or revokes one.
func (c *shareCommand) Run(ctx context.Context, std streams) error {
	switch err := c.check(); {
	case err != nil:
		return err
	case c.RunID != "" && !status.ValidRunID(c.RunID):
		return &usageError{"<run>: use 1 to 256 bytes of text without control characters"}
	case c.Revoke != nil && (*c.Revoke == "" || strings.ContainsAny(*c.Revoke, "./")):
		return &usageError{"--revoke needs the link's id, not its URL: share has printed the id, and the audit log has it"}
	}
	return c.withClient(ctx, c.Conversation, func(ctx context.Context, _ apiclient.Client) error {
		if c.Revoke != nil {
			request := linkRequest{"conversation.unshare", http.MethodDelete, "/links/" + url.PathEscape(*c.Revoke), map[string]any{"link": *c.Revoke}}
			_, err := c.target().manage(ctx, c.Conversation, request, &struct{}{})
			return err
		}
		link, base, err := c.create(ctx, std, c.target(), c.Conversation)
		if err == nil {
			_, err = fmt.Fprintln(std.out, base+link.PathTo(c.RunID))
		}
		return err
	})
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
