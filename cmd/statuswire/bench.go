package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

type benchCommand struct {
	adminFlags
	Scenario string        `arg:"" default:"private" values:"broadcast,private,reconnect" placeholder:"SCENARIO" help:"broadcast, private or reconnect. Default: ${default}."`
	Sockets  int           `default:"100" placeholder:"N" help:"Number of WebSocket clients. Default: ${default}."`
	Rate     *int          `placeholder:"N" help:"Statuses per second, in total. Default: 1000 for private, 50 for broadcast."`
	Duration time.Duration `default:"10s" placeholder:"10s" help:"How long to publish. Default: ${default}."`

	WS         string `name:"ws" placeholder:"URL" help:"WebSocket URL. Default: that of the data directory's server."`
	NATSURL    string `name:"nats-url" placeholder:"URL" help:"NATS URL for publishing. Default: that of the data directory's server."`
	ServiceKey string `placeholder:"FILE" help:"nkey seed of a service key. Default: DIR/keys/service.nk."`
	UserTokens string `placeholder:"FILE" help:"User tokens, one per line. Default: tokens signed with the data directory's development secret."`
}

// Run runs the load test and prints the report. It fails if a status was rejected or lost.
func (c *benchCommand) Run(ctx context.Context, std streams) error {
	line := newProgress(std.err)
	opts := loadtest.Options{
		Scenario: loadtest.Scenario(strings.ToLower(c.Scenario)), Sockets: c.Sockets, Rate: 1000, Duration: c.Duration,
		Prefix:   loadtest.NewPrefix(),
		Progress: func(text string) { line.show("%s", text) },
	}
	if c.Rate != nil {
		opts.Rate = *c.Rate
	} else if opts.Scenario == loadtest.Broadcast {
		opts.Rate = 50
	}
	if err := opts.Validate(); err != nil {
		return &usageError{err.Error()}
	}
	lacksServerFlags := c.WS == "" || c.NATSURL == "" || c.ServiceKey == "" || c.UserTokens == ""
	if c.Server != "" && lacksServerFlags {
		return &usageError{"--server needs --ws, --nats-url, --service-key and --user-tokens"}
	}
	signal.Ignore(syscall.SIGPIPE) // Ctrl-C also kills a pipe's reader, and cleanup must continue
	ctx, stop := signalContext(ctx)
	defer stop()
	defer context.AfterFunc(ctx, func() {
		fmt.Fprint(line.w, "\r")
		fmt.Fprintf(std.err, "statuswire: deleting the conversations that begin with %s; a second signal leaves them\n", opts.Prefix)
		stop()
	})()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)

	flags := c.adminFlags
	if !strings.HasPrefix(strings.ToLower(c.Server), "https:") {
		flags.CAFile = "" // it then applies only to --ws and --nats-url
	}
	return flags.withCaller(func(admin *caller) error {
		target, err := c.target(ctx, admin.client, opts, abort)
		if err != nil {
			return err
		}
		defer target.Service.Close()
		report, measured, err := loadtest.Run(ctx, target, opts)
		line.clear()
		switch {
		case !measured:
			return err
		case c.JSON:
			err = errors.Join(err, printJSON(std.out, report))
		default:
			err = errors.Join(err, report.Print(std.out))
		}
		if !report.Clean() {
			err = errors.Join(err, fmt.Errorf("not every status was stored and delivered: %s", printable(cmp.Or(report.FirstError, "deliveries stopped"))))
		}
		return err
	})
}
