package revocation

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Maximum lengths of an entry's strings, in bytes.
const (
	MaxReasonBytes  = 123 // of a reason or a message; the same as for a kick
	MaxTokenIDBytes = 256
)

// Entry is one revocation. It blocks a user, revokes a user's tokens issued before a time, or
// revokes one token by id. Times are in UTC and whole milliseconds.
type Entry struct {
	User    status.UserID `json:"user,omitempty"` // "" when revoking one token
	TokenID string        `json:"jti,omitempty"`  // jti claim of the revoked token
	// Before is the cutoff for the iat claim of the user's revoked tokens. Tokens without iat
	// are revoked too. If it is zero, the user is blocked regardless of the token.
	Before  time.Time `json:"before,omitzero"`
	Reason  string    `json:"reason,omitempty"`  // of a block, for operators only
	Message string    `json:"message,omitempty"` // shown to a blocked user
	By      string    `json:"by"`                // name of the key that made the entry
	Created time.Time `json:"created"`           // set by the List
	// Until is when the revoked tokens expire. It is zero for a block, which lasts until it is
	// removed.
	Until time.Time `json:"until,omitzero"`
}

// Bucket key prefixes for the three kinds of entry.
const (
	blockKeyPrefix      = "block."  // followed by the user
	userTokensKeyPrefix = "tokens." // followed by the user
	tokenKeyPrefix      = "token."  // followed by the token id
)

// Blocks reports whether the entry blocks a user.
func (e Entry) Blocks() bool { return e.TokenID == "" && e.Before.IsZero() }

// key returns the entry's bucket key.
func (e Entry) key() string {
	switch {
	case e.TokenID != "":
		return tokenKeyPrefix + status.SafeToken(e.TokenID)
	case e.Before.IsZero():
		return blockKeyPrefix + e.User.Token()
	}
	return userTokensKeyPrefix + e.User.Token()
}

// clockSkewMargin is how long an entry outlives its tokens. Each node accepts tokens by its own
// clock plus the leeway, and a node whose clock is ahead must not delete entries that the
// others still need.
const clockSkewMargin = 24 * time.Hour

// expired reports whether the entry no longer has any effect.
func (e Entry) expired(now time.Time) bool {
	return !e.Until.IsZero() && !now.Before(e.Until.Add(clockSkewMargin))
}

// Validate checks a new entry. The error wraps ErrInvalid.
func (e Entry) Validate() error {
	if err := e.validateStored(); err != nil {
		return err
	}
	switch {
	case len(e.TokenID) > MaxTokenIDBytes:
		return fmt.Errorf("%w: the token's id has %d bytes, at most %d are allowed: revoke the tokens of its user", ErrInvalid, len(e.TokenID), MaxTokenIDBytes)
	case !isShortLine(e.Reason):
		return fmt.Errorf("%w: the reason has %d bytes: use one line of at most %d", ErrInvalid, len(e.Reason), MaxReasonBytes)
	case !isShortLine(e.Message):
		return fmt.Errorf("%w: the message has %d bytes: use one line of at most %d", ErrInvalid, len(e.Message), MaxReasonBytes)
	case e.Reason+e.Message != "" && !e.Blocks():
		return fmt.Errorf("%w: a reason or a message applies only to blocking a user", ErrInvalid)
	}
	if e.User != "" {
		if _, err := status.ParseUserID(string(e.User)); err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	}
	return nil
}

// isShortLine reports whether a text fits into a protocol line and a close frame.
func isShortLine(text string) bool {
	return len(text) <= MaxReasonBytes && !strings.ContainsFunc(text, unicode.IsControl)
}

// validateStored checks that it is clear what the entry revokes, and for how long. The
// rules for ids and texts apply to new entries only.
func (e Entry) validateStored() error {
	switch {
	case (e.User == "") == (e.TokenID == ""):
		return fmt.Errorf("%w: specify exactly one of a user and a token id", ErrInvalid)
	case e.TokenID != "" && !e.Before.IsZero():
		return fmt.Errorf("%w: before applies only to a user's tokens", ErrInvalid)
	case e.Blocks() != e.Until.IsZero():
		return fmt.Errorf("%w: a token revocation needs an expiry time, and a user block must not have one", ErrInvalid)
	}
	for _, t := range []time.Time{e.Before, e.Created, e.Until} {
		if year := t.UTC().Year(); year < 1 || year > 9999 {
			return fmt.Errorf("%w: it has a time in the year %d, which RFC 3339 cannot represent", ErrInvalid, year)
		}
	}
	return nil
}

// equal compares all fields except Created.
func (e Entry) equal(f Entry) bool {
	sameTarget := e.User == f.User && e.TokenID == f.TokenID
	sameTimes := e.Before.Equal(f.Before) && e.Until.Equal(f.Until)
	return sameTarget && sameTimes && e.Reason == f.Reason && e.Message == f.Message && e.By == f.By
}

// normalized returns the entry in its stored form, with times rounded up to whole milliseconds.
func (e Entry) normalized() Entry {
	for _, t := range []*time.Time{&e.Before, &e.Created, &e.Until} {
		if whole := t.UTC().Truncate(time.Millisecond); whole.Before(*t) {
			*t = whole.Add(time.Millisecond)
		} else {
			*t = whole
		}
	}
	return e
}

// decode parses a stored value, which any release may have written. The error never quotes the
// value.
func decode(key string, data []byte) (Entry, error) {
	record, err := strictjson.DecodeRecord[stored](data)
	if err != nil {
		return Entry{}, fmt.Errorf("value of %d bytes is not a revocation in JSON", len(data))
	}
	e := record.Entry
	if e.Reason == e.Message { // see stored.Note
		e.Reason = record.Note
	} else { // an earlier release has written it, and has kept the fields that it does not know
		e.Message = ""
	}
	if e.validateStored() != nil {
		return Entry{}, errors.New("value is not a valid revocation")
	}
	if e.key() != key {
		return Entry{}, errors.New("value does not match its key")
	}
	for _, text := range []*string{&e.Reason, &e.Message} {
		if !isShortLine(*text) {
			*text = ""
		}
	}
	return e.normalized(), nil
}

func encode(e Entry) ([]byte, error) {
	note := e.Reason
	e.Reason = e.Message
	return json.Marshal(struct {
		Entry
		Note string `json:"note,omitempty"`
	}{e, note})
}
