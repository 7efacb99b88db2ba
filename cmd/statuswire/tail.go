package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/cli/follow"
	"github.com/statuswire/statuswire/internal/cli/subprocess"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/termtext"
	"github.com/statuswire/statuswire/status"
)

type tailCommand struct {
	shellFlags
	Conversation conversationID `arg:"" help:"Conversation id."`
	Last         int            `short:"n" default:"20" placeholder:"20" help:"Stored statuses to begin with, not counting the text of runs. Default: ${default}."`
	NoFollow     bool           `help:"Exit after the stored statuses."`
	JSON         bool           `name:"json" help:"Print each status as one line of JSON."`
}

// Run prints statuses until it is interrupted or its output is closed.
func (c *tailCommand) Run(ctx context.Context, std streams) error {
	if c.Last < 0 || c.Last > 10000 {
		return &usageError{fmt.Sprintf("--last is %d: it must be 0 to 10000", c.Last)}
	}
	source, closeSource, err := c.source()
	if err != nil {
		return err
	}
	defer closeSource()
	ctx, stopSignals := signalContext(ctx)
	ctx, cancel := subprocess.WhileStdoutIsRead(ctx)
	defer cancel()
	context.AfterFunc(ctx, stopSignals) // a second signal ends a blocked write

	text := follow.NewTextPrinter(std.out, source)
	tail := follow.Tail{Source: source, Printer: text, Last: c.Last, Follow: !c.NoFollow, Warn: func(err error) {
		_ = text.Flush() // the next write fails too
		std.warn(err)
	}}
	if c.JSON {
		tail.Printer = follow.JSONPrinter(func(s json.RawMessage) error { return printJSON(std.out, s) })
	}
	err = tail.Run(ctx)
	flushErr := text.Flush()
	if err == nil {
		err = flushErr
	}
	if err == nil || ctx.Err() != nil || subprocess.IsBrokenPipe(err) {
		return nil
	}
	return errors.New(termtext.Line(err.Error()))
}

func (c *tailCommand) source() (_ follow.Source, closeSource func(), err error) {
	target := c.target()
	id := status.ConversationID(c.Conversation)
	if target.dataDir == "" {
		server, err := target.settings()
		if err != nil || !strings.HasPrefix(server.Token, keys.TokenPrefix) {
			return follow.NewHTTPSource(target.transport(), id), func() {}, err
		}
		// The variables are a worker's, and a key's token reads no statuses. The local operator key does.
		target.dataDir = defaultDataDir()
		if !servesAt(target.dataDir, server.URL) {
			return nil, nil, errors.New("STATUSWIRE_TOKEN is a key's token, which cannot follow a conversation: " +
				"set it to a member's token (from your application, or `statuswire token --user ID`), or use --data on the server's machine")
		}
	}
	source := follow.NewNATSSource(id, func() (*nats.Conn, error) {
		operator, err := dial(target.dataDir, admin.OperatorName)
		if err != nil {
			return nil, err
		}
		return operator.nc, nil
	})
	return source, source.Close, target.checkDataDir()
}
