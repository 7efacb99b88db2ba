package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/tokenclaim"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// dataFlag selects the data directory.
type dataFlag struct {
	Data string `default:"data" env:"STATUSWIRE_DATA" placeholder:"DIR" help:"Data directory of the server. Default: ${default}."`
}

// tokenCommand groups the token commands. The default subcommand is issue.
type tokenCommand struct {
	Issue   tokenIssueCommand   `cmd:"" default:"withargs" help:"Print a token for a user, signed with the development secret."`
	Revoke  tokenRevokeCommand  `cmd:"" help:"Revoke tokens and close the connections that use them."`
	Restore tokenRestoreCommand `cmd:"" help:"Undo a token revocation."`
	List    tokenListCommand    `cmd:"" help:"List token revocations."`
}

type tokenIssueCommand struct {
	dataFlag
	User         string        `required:"" placeholder:"ID" help:"User to issue the token for."`
	Conversation []string      `sep:"none" placeholder:"ID" help:"Conversation that the token gives access to, or a prefix that ends with *. Needs directory { kind: token }. May be repeated."`
	TTL          time.Duration `name:"ttl" default:"1h" placeholder:"1h" help:"Token lifetime. Default: ${default}."`
	AsIssuer     bool          `help:"If token issuers are configured, sign with the first one that has an HS256 secret. For tests."`
	Config       string        `env:"STATUSWIRE_CONFIG" placeholder:"FILE" help:"Statuswire configuration file, read for token issuers and the directory. Default: ./statuswire.conf if it exists."`
}

// maxTokenTTL is the maximum lifetime of a development token.
const maxTokenTTL = 365 * 24 * time.Hour

// Run prints the token.
func (c *tokenIssueCommand) Run(std streams) error {
	user, err := status.ParseUserID(c.User)
	if err != nil {
		return &usageError{fmt.Sprintf("--user: %v", err)}
	}
	if c.TTL < time.Second || c.TTL > maxTokenTTL {
		return &usageError{fmt.Sprintf("--ttl is %v: it must be 1s to 8760h", c.TTL)}
	}
	opts, err := config.LoadStatuswire(c.Config)
	if err != nil {
		return err
	}
	if names := issuerNames(opts); names != nil && !c.AsIssuer {
		return fmt.Errorf("development tokens are disabled because a token issuer is configured: get a token from %s", strings.Join(names, " or "))
	}
	claims, err := c.accessClaim(std, opts.Directory)
	if err != nil {
		return err
	}
	if !opts.Token.HasKeys() {
		secret, err := keys.ReadTokenSecret(c.Data)
		if err != nil {
			return err
		}
		opts.Token = identity.SharedSecret(secret)
	}
	token, err := identity.IssueAs(opts.Token, user, c.TTL, time.Now(), claims)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(std.out, token)
	return err
}

// accessClaim returns the claim for --conversation. It only warns of a mismatch with the directory,
// because the server may use another configuration file.
func (c *tokenIssueCommand) accessClaim(std streams, directory external.Options) (map[string]any, error) {
	if _, err := credential.ParseConversations(c.Conversation); err != nil {
		return nil, &usageError{fmt.Sprintf("--conversation: %v", err)}
	}
	switch usesClaim := directory.Kind == external.Token; {
	case len(c.Conversation) == 0 && usesClaim:
		std.warn(errors.New("the token gives access to no conversation: add --conversation"))
	case len(c.Conversation) > 0 && !usesClaim:
		std.warn(errors.New("--conversation has an effect only if the server has directory { kind: token }"))
	}
	if len(c.Conversation) == 0 {
		return nil, nil
	}
	return tokenclaim.ClaimsWith(directory.Token, c.Conversation), nil
}

// issuerNames returns the configured issuers, whose tokens replace development tokens.
func issuerNames(o app.Options) (names []string) {
	if !o.Token.HasKeys() {
		return nil
	}
	for _, issuer := range o.Token.Issuers {
		if issuer.Name == "" {
			return []string{"the application that has the configured token secret"}
		}
		names = append(names, strconv.Quote(issuer.Name))
	}
	return names
}
