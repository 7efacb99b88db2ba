package kv

import (
	"errors"
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// entry is the cached state of one key.
type entry = kvcache.Entry[directory.Conversation]

// codec returns the functions that validate, encode and decode the bucket's entries.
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

// decode parses a stored value, which any release may have written. The error is logged, so it
// never quotes the value.
func decode(key string, data []byte) (directory.Conversation, error) {
	c, err := strictjson.DecodeRecord[directory.Conversation](data)
	if err != nil {
		return directory.Conversation{}, fmt.Errorf("value of %d bytes is not a conversation in JSON", len(data))
	}
	if string(c.ID) != key {
		return directory.Conversation{}, errors.New("the value's conversation id does not match its key")
	}
	if c.ValidateStored() != nil || c.Created.IsZero() { // only external directories may omit Created
		return directory.Conversation{}, errors.New("value is not a valid conversation")
	}
	return c.Deduplicated(), nil
}

// encode serializes a conversation. It does not escape HTML, which keeps the largest value
// (1,000 members with 256-byte ids) below 1 MiB.
func encode(c directory.Conversation) ([]byte, error) {
	return strictjson.Encode(c.Normalized())
}
