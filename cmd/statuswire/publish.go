package main

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/cli/linepub"
	"github.com/statuswire/statuswire/internal/cli/runexec"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

type publishCommand struct {
	shellFlags
	Conversation conversationID  `arg:"" help:"Conversation id."`
	Category     category        `arg:"" values:"engine,tool,workflow,progress,error,info" help:"Category, such as progress or info."`
	Text         string          `arg:"" default:"-" help:"Text of the status. Without it, or with -, each line of standard input is a status."`
	Metadata     string          `placeholder:"JSON" help:"JSON object to attach."`
	Priority     status.Priority `values:"low,normal,high,urgent" placeholder:"LEVEL" help:"low, normal, high or urgent."`
	ID           string          `placeholder:"ID" help:"Store the status once, even if the command is repeated within two minutes. Lines get ID-1, ID-2 and so on."`
	Timeout      time.Duration   `default:"10s" placeholder:"10s" help:"Time to keep retrying after the end of the input. Default: ${default}."`
}

// Run publishes the text or the lines.
func (c *publishCommand) Run(ctx context.Context, std streams) error {
	target := c.target()
	id := status.ConversationID(c.Conversation)
	secrets := target.secrets(std)
	c.Metadata = secrets.JSON(c.Metadata)
	c.ID = target.credentials().ID(c.ID)
	template, err := c.template()
	if err != nil {
		return err
	}
	p := linepub.Publisher{Transport: target.transport(), Conversation: id, Began: runexec.Began(id), Template: template, Secrets: secrets, Timeout: c.Timeout, Warn: std.warn}
	if parent, ok := runexec.FindParent(); ok && parent.Conversation == id {
		p.Run = parent.Run
	}
	if c.Text == "-" {
		return p.Lines(ctx, std.in)
	}
	if err := target.checkDataDir(); err != nil {
		return err
	}
	return p.Text(ctx, c.Text)
}

// template validates the flags as the server would.
func (c *publishCommand) template() (status.Message, error) {
	m := status.Message{Category: status.Category(c.Category), Text: "-", Metadata: json.RawMessage(c.Metadata), Priority: c.Priority, ID: c.ID}
	encoded, err := strictjson.Encode(m)
	switch {
	case err != nil:
		return m, &usageError{`--metadata is not valid JSON: write an object such as '{"step":1}'`}
	case strings.TrimSpace(c.Text) == "":
		return m, &usageError{"the text is empty"}
	}
	if _, err := status.Normalize(encoded, m.Category, time.Now()); err != nil {
		return m, &usageError{err.Error()}
	}
	return m, checkDuration("--timeout", c.Timeout, time.Millisecond, 7)
}
