package conffile

import (
	"os"
	"regexp"
	"strings"

	"github.com/nats-io/nats-server/v2/conf"
)

// Keys in either configuration file whose value is a secret, a URL, a name or a path.
var (
	textKey = regexp.MustCompile(`(?i)^(secret|pass|password|url|user|username|issuer|key|ek|prev_key|prev_ek|` +
		`creds|credentials|.*encryption_key|.*_(secret|password|url|file))$`)
	// These also accept a list or a block.
	textOrListKey = regexp.MustCompile(`(?i)^(token|urls|routes|audience|.*_files)$`)
)

// fromEnvironment returns the value of an environment variable for a key. nats-server parses
// such values in configuration syntax, which cuts a password at a # or a space, and treats a
// leading $ as another variable and digits as a number. Secrets, URLs, names and paths are
// therefore taken literally, apart from surrounding quotes and trailing line breaks. So are
// values with invalid syntax, because the parser's error would quote them.
func fromEnvironment(name, key string) any {
	value := strings.TrimRight(os.Getenv(name), "\r\n")
	if textKey.MatchString(key) && !strings.EqualFold(key, "max_file") { // max_file is a size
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

// parseValue parses a variable's value in configuration syntax. It returns nil on failure.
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
