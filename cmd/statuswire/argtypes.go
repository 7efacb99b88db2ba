package main

import (
	"encoding"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/alecthomas/kong"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/status"
)

// Argument types that validate themselves during parsing, so that a bad value is a usage error
// and never reaches the server.
type (
	conversationID status.ConversationID
	userID         status.UserID
	storedUserID   status.UserID
	category       status.Category
	keyName        keyring.Name
	timeFlag       time.Time
	idPrefix       keyring.Prefix
	runID          string
)

var (
	_ encoding.TextUnmarshaler = (*conversationID)(nil)
	_ encoding.TextUnmarshaler = (*userID)(nil)
	_ encoding.TextUnmarshaler = (*storedUserID)(nil)
	_ encoding.TextUnmarshaler = (*category)(nil)
	_ encoding.TextUnmarshaler = (*keyName)(nil)
	_ encoding.TextUnmarshaler = (*timeFlag)(nil)
	_ encoding.TextUnmarshaler = (*idPrefix)(nil)
	_ encoding.TextUnmarshaler = (*runID)(nil)
)

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *conversationID) UnmarshalText(text []byte) error {
	id, err := status.ParseConversationID(string(text))
	*c = conversationID(id)
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (u *userID) UnmarshalText(text []byte) error {
	id, err := status.ParseUserID(string(text))
	*u = userID(id)
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler. The id names a user in a stored
// conversation, so it may have U+FFFD, which 0.1 stored for each byte that was not UTF-8.
func (u *storedUserID) UnmarshalText(text []byte) error {
	id := string([]rune(string(text)))
	*u = storedUserID(id)
	if strings.ContainsRune(id, utf8.RuneError) {
		return nil // the server checks whether the user exists
	}
	_, err := status.ParseUserID(id)
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *category) UnmarshalText(text []byte) error {
	name, err := status.ParseCategory(string(text))
	*c = category(name)
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *keyName) UnmarshalText(text []byte) error {
	name, err := keyring.ParseName(string(text))
	*k = keyName(name)
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (f *timeFlag) UnmarshalText(text []byte) error {
	at, err := time.Parse(time.RFC3339, string(text))
	if err != nil {
		at, err = status.ParseTime(string(text))
	}
	if err != nil {
		return fmt.Errorf("%s is not a valid time: use the format 2024-01-19T12:00:00Z", status.Quote(string(text)))
	}
	*f = timeFlag(at)
	return nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *idPrefix) UnmarshalText(text []byte) error {
	prefix, err := keyring.ParsePrefix(string(text))
	*p = idPrefix(prefix)
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler. An empty id, as from an unset variable,
// selects the default.
func (r *runID) UnmarshalText(text []byte) error {
	*r = runID(text)
	if *r != "" && !status.ValidRunID(string(text)) {
		return fmt.Errorf("%s is not a valid id: use up to 256 bytes without control characters, and not only dots", status.Quote(string(text)))
	}
	return nil
}

// checkDuration returns a usage error if a flag is out of range.
func checkDuration(flag string, d, least time.Duration, maxDays int) error {
	if d < least || d > time.Duration(maxDays)*24*time.Hour {
		return &usageError{fmt.Sprintf("%s is %v: it must be %v to %dd", flag, d, least, maxDays)}
	}
	return nil
}

// decodeDuration parses a duration flag, which may have days.
func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
		return err
	}
	d, err := options.ParseDuration(text)
	target.SetInt(int64(d))
	return err
}

func users[ID userID | storedUserID](list []ID) []status.UserID {
	var out []status.UserID
	for _, u := range list {
		out = append(out, status.UserID(u))
	}
	return out
}

func categories(list []category) []status.Category {
	var out []status.Category
	for _, c := range list {
		out = append(out, status.Category(c))
	}
	return out
}

func prefixes(list []idPrefix) []keyring.Prefix {
	var out []keyring.Prefix
	for _, p := range list {
		out = append(out, keyring.Prefix(p))
	}
	return out
}
