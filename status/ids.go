package status

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Maximum lengths of identifiers, in bytes.
const (
	MaxConversationIDBytes = 128
	MaxCategoryBytes       = 32
	MaxUserIDBytes         = 256
)

// ConversationID identifies a conversation: 1 to 128 characters from A-Z a-z 0-9 _ -. It is a
// valid NATS subject token.
type ConversationID string

// Category names a kind of status within a conversation: a lower-case letter followed by up to
// 31 characters from a-z 0-9 _. It is a valid NATS subject token.
type Category string

// UserID is the application's identifier for a user: 1 to 256 bytes of UTF-8 without control
// characters. It is not safe in a subject: use UserID.Token there.
type UserID string

// DefaultCategories returns the categories that every conversation has.
func DefaultCategories() []Category {
	return []Category{"engine", "tool", "workflow", "progress", "error", "info"}
}

// ParseConversationID validates s. The error wraps ErrBadConversationID.
func ParseConversationID(s string) (ConversationID, error) {
	if s == "" {
		return "", fmt.Errorf("%w: it is empty", ErrBadConversationID)
	}
	if len(s) > MaxConversationIDBytes {
		return "", fmt.Errorf("%w: it has %d bytes, at most %d are allowed", ErrBadConversationID, len(s), MaxConversationIDBytes)
	}
	for i := range len(s) {
		if !isTokenByte(s[i]) {
			return "", fmt.Errorf("%w %q: only A-Z a-z 0-9 _ and - are allowed", ErrBadConversationID, s)
		}
	}
	return ConversationID(s), nil
}

// ParseCategory validates s. The error wraps ErrBadCategory.
func ParseCategory(s string) (Category, error) {
	if s == "" {
		return "", fmt.Errorf("%w: it is empty", ErrBadCategory)
	}
	if len(s) > MaxCategoryBytes {
		return "", fmt.Errorf("%w: it has %d bytes, at most %d are allowed", ErrBadCategory, len(s), MaxCategoryBytes)
	}
	for i := range len(s) {
		c := s[i]
		lower := c >= 'a' && c <= 'z'
		allowedAfterFirst := c == '_' || isDigit(c)
		if !lower && (i == 0 || !allowedAfterFirst) {
			return "", fmt.Errorf("%w %q: it must start with a-z and contain only a-z 0-9 _", ErrBadCategory, s)
		}
	}
	return Category(s), nil
}

// ParseUserID validates s. The error wraps ErrBadUserID.
func ParseUserID(s string) (UserID, error) {
	switch {
	case s == "":
		return "", fmt.Errorf("%w: it is empty", ErrBadUserID)
	case len(s) > MaxUserIDBytes:
		return "", fmt.Errorf("%w: it has %d bytes, at most %d are allowed", ErrBadUserID, len(s), MaxUserIDBytes)
	case !utf8.ValidString(s):
		return "", fmt.Errorf("%w: it is not valid UTF-8", ErrBadUserID)
	case strings.ContainsRune(s, utf8.RuneError):
		// Decoders replace invalid bytes with U+FFFD, so two different ids could become equal.
		return "", fmt.Errorf("%w %q: it contains the replacement character U+FFFD: encode the id as UTF-8", ErrBadUserID, s)
	case strings.IndexFunc(s, unicode.IsControl) >= 0:
		return "", fmt.Errorf("%w %q: control characters are not allowed", ErrBadUserID, s)
	}
	return UserID(s), nil
}

const upperHex = "0123456789ABCDEF"

// Token encodes the user id as one NATS subject token, as SafeToken does.
// UserIDFromToken reverses it.
func (u UserID) Token() string { return SafeToken(string(u)) }

// SafeToken encodes any text as one NATS subject token. A-Z a-z 0-9 _ - are kept, and every
// other byte becomes = followed by two upper-case hexadecimal digits.
func SafeToken(text string) string {
	var b strings.Builder
	b.Grow(len(text))
	for i := range len(text) {
		c := text[i]
		if isTokenByte(c) {
			b.WriteByte(c)
			continue
		}
		b.WriteByte('=')
		b.WriteByte(upperHex[c>>4])
		b.WriteByte(upperHex[c&15])
	}
	return b.String()
}

// UserIDFromToken decodes the result of UserID.Token. It rejects non-canonical encodings, so
// that each user has exactly one token.
func UserIDFromToken(token string) (UserID, error) {
	var b strings.Builder
	for i := 0; i < len(token); i++ {
		if token[i] != '=' {
			b.WriteByte(token[i])
			continue
		}
		if i+2 >= len(token) {
			return "", fmt.Errorf("%w token %q: it ends inside an escape", ErrBadUserID, token)
		}
		hi := strings.IndexByte(upperHex, token[i+1])
		lo := strings.IndexByte(upperHex, token[i+2])
		if hi < 0 || lo < 0 {
			return "", fmt.Errorf("%w token %q: = must be followed by two upper-case hexadecimal digits", ErrBadUserID, token)
		}
		b.WriteByte(byte(hi<<4 | lo))
		i += 2
	}
	u, err := ParseUserID(b.String())
	if err != nil {
		return "", err
	}
	if u.Token() != token {
		return "", fmt.Errorf("%w token %q: it is not in canonical form", ErrBadUserID, token)
	}
	return u, nil
}

func isTokenByte(c byte) bool {
	isLetter := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')
	return isLetter || isDigit(c) || c == '_' || c == '-'
}
