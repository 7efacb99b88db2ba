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

// Bounds of an entry's texts, in bytes.
const (
	MaxReasonBytes  = 123 // that of a kick
	MaxTokenIDBytes = 256
)

// Entry is one thing that is taken back: a user, the tokens of a user that were issued
// before a time, or the one token with an id. Times are in UTC and whole milliseconds.
type Entry struct {
	User    status.UserID `json:"user,omitempty"` // "" for one token
	TokenID string        `json:"jti,omitempty"`  // the claim jti of one token
	// Before is when the tokens of User were issued at the latest, by their claim iat;
	// one without it counts as issued before. Zero: the user is blocked, whatever the
	// token.
	Before  time.Time `json:"before,omitzero"`
	Reason  string    `json:"reason,omitempty"` // for a blocked user: what is told
	By      string    `json:"by"`               // the key of who did it
	Created time.Time `json:"created"`          // the List sets it
	// Until is when the tokens will have ended. Zero for a blocked user: until somebody
	// takes it away.
	Until time.Time `json:"until,omitzero"`
}

// The three kinds, as they begin the keys of the bucket.
const (
	blockKeyPrefix      = "block."  // and the user
	userTokensKeyPrefix = "tokens." // and the user
	tokenKeyPrefix      = "token."  // and the token's id
)

// Blocks is true for a blocked user.
func (e Entry) Blocks() bool { return e.TokenID == "" && e.Before.IsZero() }

// key is where the bucket has it.
func (e Entry) key() string {
	switch {
	case e.TokenID != "":
		return tokenKeyPrefix + status.SafeToken(e.TokenID)
	case e.Before.IsZero():
		return blockKeyPrefix + e.User.Token()
	}
	return userTokensKeyPrefix + e.User.Token()
}

// clocks is how much longer an entry counts than its tokens. They are accepted for as long
// as leeway says, and on each node by its own clock; and one whose clock is ahead must not
// take out what the others still need.
const clockSkewMargin = 24 * time.Hour

// over is true when it is of no effect any more.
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
	case len(e.Reason) > MaxReasonBytes || strings.ContainsFunc(e.Reason, unicode.IsControl):
		return fmt.Errorf("%w: the reason has %d bytes: use one line of at most %d", ErrInvalid, len(e.Reason), MaxReasonBytes)
	case e.Reason != "" && !e.Blocks():
		return fmt.Errorf("%w: a reason applies only to blocking a user", ErrInvalid)
	}
	if e.User != "" {
		if _, err := status.ParseUserID(string(e.User)); err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	}
	return nil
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

// equal compares everything but when.
func (e Entry) equal(f Entry) bool {
	return e.User == f.User && e.TokenID == f.TokenID && e.Reason == f.Reason && e.By == f.By &&
		e.Before.Equal(f.Before) && e.Until.Equal(f.Until)
}

// normalized is the entry as it is kept. A time that lies between two milliseconds
// becomes the later one.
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

// decode reads the value under a key, which any release may have written. The error never
// quotes the value.
func decode(key string, data []byte) (Entry, error) {
	e, err := strictjson.DecodeRecord[Entry](data)
	if err != nil {
		return Entry{}, fmt.Errorf("value of %d bytes is not a revocation in JSON", len(data))
	}
	if e.validateStored() != nil {
		return Entry{}, errors.New("value is not a valid revocation")
	}
	if e.key() != key {
		return Entry{}, errors.New("value does not match its key")
	}
	// The reason goes into a protocol line and a close frame.
	if len(e.Reason) > MaxReasonBytes || strings.ContainsFunc(e.Reason, unicode.IsControl) {
		e.Reason = ""
	}
	return e.normalized(), nil
}

func encode(e Entry) ([]byte, error) { return json.Marshal(e) }
