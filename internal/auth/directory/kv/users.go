package kv

import (
	"slices"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// userIndex maps each user to the sorted ids of the conversations that the user can access.
type userIndex map[status.UserID][]status.ConversationID

func newUserIndex() kvcache.Index[directory.Conversation] { return userIndex{} }

// Put implements kvcache.Index.
func (u userIndex) Put(_ string, c directory.Conversation) {
	for _, user := range ownerAndMembers(c) {
		ids := u[user]
		if i, exists := slices.BinarySearch(ids, c.ID); !exists {
			u[user] = slices.Insert(ids, i, c.ID)
		}
	}
}

// Drop implements kvcache.Index.
func (u userIndex) Drop(_ string, c directory.Conversation) {
	for _, user := range ownerAndMembers(c) {
		ids := u[user]
		i, exists := slices.BinarySearch(ids, c.ID)
		switch {
		case !exists:
		case len(ids) == 1:
			delete(u, user)
		default:
			u[user] = slices.Delete(ids, i, i+1)
		}
	}
}

// ownerAndMembers returns the owner and the members. The owner may appear twice.
func ownerAndMembers(c directory.Conversation) []status.UserID {
	return append([]status.UserID{c.Owner}, c.Members...)
}
