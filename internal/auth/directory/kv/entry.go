package kv

import (
	"errors"
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// entry is one key as the bucket last showed it.
type entry = kvcache.Entry[directory.Conversation]

// values are the conversations in the bucket.
func codec() kvcache.Codec[directory.Conversation] {
	return kvcache.Codec[directory.Conversation]{
		ValidateKey: func(key string) error {
			_, err := status.ParseConversationID(key)
			return err
		},
		Decode: decode,
		Encode: encode,
		Equal:  directory.Conversation.Equal,
	}
}

// decode reads the value of a key, which any release may have written. The error is for
// the log: it never quotes the value.
func decode(key string, data []byte) (directory.Conversation, error) {
	c, err := strictjson.DecodeRecord[directory.Conversation](data)
	if err != nil {
		return directory.Conversation{}, fmt.Errorf("value of %d bytes is not a conversation in JSON", len(data))
	}
	if string(c.ID) != key {
		return directory.Conversation{}, errors.New("the value's conversation id does not match its key")
	}
	if c.ValidateStored() != nil || c.Created.IsZero() { // which only those that are kept elsewhere may lack
		return directory.Conversation{}, errors.New("value is not a valid conversation")
	}
	return c.Deduplicated(), nil
}

// encode writes the value of a conversation. Not escaping HTML keeps the
// largest one, 1,000 members with ids of 256 bytes, below 1 MiB.
func encode(c directory.Conversation) ([]byte, error) {
	return strictjson.Encode(c.Normalized())
}
