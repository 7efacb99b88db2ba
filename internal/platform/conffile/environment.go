package conffile

import (
	"os"
	"regexp"
	"strings"

	"github.com/nats-io/nats-server/v2/conf"
)

// The keys, of both configuration files, that take a secret, a URL, a name or a path.
var (
	textKey = regexp.MustCompile(`(?i)^(secret|pass|password|url|user|username|issuer|key|ek|prev_key|prev_ek|` +
		`creds|credentials|.*encryption_key|.*_(secret|password|url|file))$`)
	// These take a list or a block as well.
	textOrListKey = regexp.MustCompile(`(?i)^(token|urls|routes|audience|.*_files)$`)
)

// fromEnvironment returns a variable's value for a key. nats-server reads it in
// configuration syntax, which cuts a password at a # or a space, and takes a leading $ for
// another variable and digits for a number. So a secret, a URL, a name or a path is taken
// literally, except for quotes around it and line breaks at its end. So is a value that
// is not valid in that syntax: the parser's error would quote it.
func fromEnvironment(name, key string) any {
	value := strings.TrimRight(os.Getenv(name), "\r\n")
	if textKey.MatchString(key) && !strings.EqualFold(key, "max_file") { // a size
		return unquote(value)
	}
	parsed := parseValue(value)
	switch parsed.(type) {
	case []any, map[string]any:
		return parsed
	}
	if parsed == nil || textOrListKey.MatchString(key) {
		return unquote(value)
	}
	return parsed
}

// parseValue returns what the parser makes of a variable's value, nil if it fails.
func parseValue(value string) any {
	m, err := conf.Parse("v=" + value)
	if err != nil {
		return nil
	}
	return m["v"]
}

var wellQuoted = regexp.MustCompile(`^\s*("([^"\\]|\\["\\tnr]|\\x[[:xdigit:]]{2})*"|'[^']*')\s*$`)

func unquote(value string) string {
	if s, ok := parseValue(value).(string); ok && wellQuoted.MatchString(value) {
		return s
	}
	if last := len(value) - 1; last > 0 && value[0] == value[last] && (value[0] == '"' || value[0] == '\'') {
		return value[1:last]
	}
	return value
}
