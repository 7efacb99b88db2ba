package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/ops/natscli"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/status"
)

// target gathers the addresses and credentials. The caller closes its Service. abort is called
// if the service key turns out to lack a permission.
func (c *benchCommand) target(ctx context.Context, client *adminclient.Client, opts loadtest.Options, abort func(error)) (t loadtest.Target, err error) {
	t.Create = func(ctx context.Context, of directory.Conversation) error {
		_, err := client.Create(ctx, admin.CreateRequest{ID: of.ID, Owner: of.Owner, Members: of.Members})
		return err
	}
	t.Delete = func(ctx context.Context, id status.ConversationID) error {
		_, err := client.Delete(ctx, id)
		return err
	}
	natsURL := c.NATSURL
	var local natscli.Access
	t.WebSocket = c.WS
	if c.Server == "" {
		endpoints, err := readEndpoints(c.Data)
		if err != nil {
			return t, err
		}
		if natsURL == "" {
			if local, err = natscli.ReadAccess(c.Data, endpoints.NATS); err != nil {
				return t, err
			}
			natsURL = local.URL
		}
		t.WebSocket = cmp.Or(c.WS, endpoints.WS)
		if natsURL == "" {
			return t, noListener(c.Data, "NATS", "Options.Engine.Listen")
		}
	}
	if !strings.HasPrefix(t.WebSocket, "ws://") && !strings.HasPrefix(t.WebSocket, "wss://") {
		return t, &usageError{"--ws must begin with ws:// or wss://"}
	}
	roots, err := httpclient.ReadCA(c.CAFile)
	if err != nil {
		return t, fmt.Errorf("--ca-file: %w", err)
	}
	trust := func(o *nats.Options) error {
		o.TLSConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
		return nil
	}
	if strings.HasPrefix(t.WebSocket, "wss://") {
		t.Dial = append(t.Dial, trust)
	}
	if c.UserTokens != "" {
		t.Users, err = readUsers(ctx, client, c.UserTokens, opts.Users())
	} else {
		t.Users, err = issueUsers(c.Data, opts)
	}
	if err != nil {
		return t, err
	}
	var options []nats.Option
	if strings.HasPrefix(natsURL, "tls://") {
		options = append(options, trust)
	}
	t.Service, err = c.connectService(natsURL, append(options, local.Options()...), abort)
	return t, err
}

// issueUsers creates users with tokens signed by the development secret.
func issueUsers(dataDir string, opts loadtest.Options) ([]loadtest.User, error) {
	secret, err := keys.ReadTokenSecret(dataDir)
	if err != nil {
		return nil, fmt.Errorf("%w: or pass --user-tokens", err)
	}
	users := make([]loadtest.User, opts.Users())
	for i := range users {
		users[i].ID = status.UserID(fmt.Sprintf("bench-%d-%d", os.Getpid(), i))
		if users[i].Token, err = identity.Issue(secret, users[i].ID, opts.Duration+time.Hour, time.Now()); err != nil {
			return nil, err
		}
	}
	return users, nil
}

// readUsers reads tokens from a file and asks the server for each token's user. It keeps one
// token per user.
func readUsers(ctx context.Context, client *adminclient.Client, path string, limit int) (users []loadtest.User, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("--user-tokens cannot be read: %w", safefile.PathCause(err))
	}
	defer f.Close()
	text, err := textenc.NewReader(f)
	if err != nil {
		return nil, fmt.Errorf("--user-tokens cannot be read: %w", safefile.PathCause(err))
	}
	known := map[status.UserID]bool{}
	lines := bufio.NewScanner(text)
	lines.Split(scanAnyLines)
	for n := 1; len(users) < limit && lines.Scan(); n++ {
		if strings.TrimSpace(lines.Text()) == "" {
			continue
		}
		token, err := readPastedToken(strings.NewReader(lines.Text()))
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, n, err)
		}
		why, err := client.WhyToken(ctx, token)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, n, err)
		}
		if !why.Allowed {
			return nil, fmt.Errorf("%s:%d: the server rejects this token: `statuswire why --token-file` explains why", path, n)
		}
		if !known[why.User] {
			known[why.User] = true
			users = append(users, loadtest.User{ID: why.User, Token: token})
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(users) == 0 {
		return nil, errors.New("--user-tokens has no tokens")
	}
	return users, nil
}

// scanAnyLines is a bufio.SplitFunc for lines that end with LF, CRLF or CR.
func scanAnyLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	end := bytes.IndexAny(data, "\r\n")
	if end >= 0 && end+1 < len(data) && data[end] == '\r' && data[end+1] != '\n' {
		return end + 1, data[:end], nil
	}
	return bufio.ScanLines(data, atEOF)
}
