package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/platform/textenc"
)

// headerPrefix matches the prefix of a token copied from an Authorization header.
var headerPrefix = regexp.MustCompile(`(?i)^(authorization:\s*)?bearer\s+`)

// readToken returns the token of --token or --token-file. No error quotes either value.
func (c *whyCommand) readToken(stdin io.Reader) (string, error) {
	var in io.Reader = strings.NewReader(c.Token)
	switch {
	case c.Token == "-", c.TokenFile == "-":
		in = stdin
	case c.TokenFile != "":
		f, err := os.Open(c.TokenFile)
		if err != nil {
			return "", fmt.Errorf("--token-file cannot be read: %w", safefile.PathCause(err))
		}
		defer f.Close()
		in = f
	}
	return readPastedToken(in)
}

// readPastedToken reads a token, tolerating a byte order mark, surrounding quotes and a
// "Bearer" prefix.
func readPastedToken(in io.Reader) (string, error) {
	const maxBytes = 2 * identity.MaxTokenBytes
	var data []byte
	text, err := textenc.NewReader(in)
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(text, maxBytes+1))
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("the token cannot be read: %w", safefile.PathCause(err))
	case len(data) > maxBytes:
		return "", identity.ErrTooLong
	}
	token := headerPrefix.ReplaceAllString(strings.Trim(string(data), " \t\r\n\"'"), "")
	if token == "" {
		return "", &usageError{"the token is empty"}
	}
	return token, nil
}
