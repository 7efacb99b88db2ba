package broadcaster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// maxSentTitleBytes is above what the server keeps of a title.
const maxSentTitleBytes = 4 << 10

// Conversation is a group of statuses and runs, with the users who may see them.
type Conversation struct {
	ID    status.ConversationID `json:"id,omitempty"`
	Title string                `json:"title,omitempty"`
	Owner status.UserID         `json:"owner,omitempty"`
	// Members have the same access as the owner.
	Members []status.UserID `json:"members,omitempty"`
	// Categories supplement the default ones.
	Categories []status.Category `json:"categories,omitempty"`
	// Created is set by the server.
	Created time.Time `json:"created,omitzero"`
}

// PutConversation creates a conversation, or replaces its title, owner, members and categories. c
// needs an ID and an Owner. It retries as Publish does.
//
// This and the other calls that manage conversations need a Publisher from Connect, with a key that
// was created with --manage-conversations. Otherwise the error is status.ErrNotGranted.
func (p *Publisher) PutConversation(ctx context.Context, c Conversation) (Conversation, error) {
	for _, user := range append([]status.UserID{c.Owner}, c.Members...) {
		if err := checkUser(user); err != nil {
			return Conversation{}, err
		}
	}
	title := shorten.Text(strings.ToValidUTF8(c.Title, "\uFFFD"), maxSentTitleBytes)
	fields := Conversation{Title: title, Owner: c.Owner, Members: c.Members, Categories: c.Categories}
	body, _ := json.Marshal(fields) // strings always encode
	return p.manage(ctx, http.MethodPut, c.ID, "", body)
}

// GetConversation returns a conversation. The error is status.ErrConversationNotFound if there is none.
func (p *Publisher) GetConversation(ctx context.Context, c status.ConversationID) (Conversation, error) {
	return p.manage(ctx, http.MethodGet, c, "", nil)
}

// DeleteConversation deletes a conversation with its statuses and runs. A missing one is no error.
func (p *Publisher) DeleteConversation(ctx context.Context, c status.ConversationID) error {
	if _, err := p.manage(ctx, http.MethodDelete, c, "", nil); !errors.Is(err, status.ErrConversationNotFound) {
		return err
	}
	return nil
}

// AddMember lets a user see a conversation. Repeating it is no error.
func (p *Publisher) AddMember(ctx context.Context, c status.ConversationID, user status.UserID) error {
	return p.manageMember(ctx, http.MethodPut, c, user)
}

// RemoveMember ends a member's access to a conversation. Repeating it is no error.
func (p *Publisher) RemoveMember(ctx context.Context, c status.ConversationID, user status.UserID) error {
	return p.manageMember(ctx, http.MethodDelete, c, user)
}

func (p *Publisher) manageMember(ctx context.Context, method string, c status.ConversationID, user status.UserID) error {
	if err := checkUser(user); err != nil {
		return err
	}
	if user == "." || user == ".." { // a proxy would resolve it, and might delete the conversation
		return status.ErrBadRequest.Withf("a URL cannot name the user %q: use PutConversation", user)
	}
	_, err := p.manage(ctx, method, c, "/members/"+url.PathEscape(string(user)), nil)
	return err
}

func (p *Publisher) manage(ctx context.Context, method string, c status.ConversationID, path string, body []byte) (Conversation, error) {
	if err := checkConversation(c); err != nil {
		return Conversation{}, err
	}
	transport, ok := p.transport.(*apiclient.HTTP)
	if !ok {
		return Conversation{}, status.ErrNotGranted.Withf("a service cannot manage conversations over NATS: use broadcaster.Connect, or package adminclient")
	}
	retries := p.retries()
	retries.TryTimeout = 0 // overlapping changes would refuse each other, and a deletion can take long
	data, err := within(ctx, p.opts.Timeout, func(ctx context.Context) ([]byte, error) {
		return apiclient.Retry(ctx, retries, func(ctx context.Context) ([]byte, error) {
			return transport.Call(ctx, method, c, path, nil, body)
		})
	})
	var reply struct{ Conversation Conversation }
	if err == nil {
		err = json.Unmarshal(data, &reply)
	}
	if err != nil {
		return Conversation{}, fmt.Errorf("conversation %q: %w", c, err)
	}
	return reply.Conversation, nil
}
