package app

import "github.com/statuswire/statuswire/internal/ops/demo"

// The conversation and the users of Options.Demo.
//
// Deprecated: Read them from /demo.json.
const (
	DemoConversation = demo.Conversation
	DemoOwner        = demo.Owner
	DemoStranger     = demo.NonMember
)
