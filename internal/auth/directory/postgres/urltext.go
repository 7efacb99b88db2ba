package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

const urlFormatHint = `write a URL like "postgres://user:password@host:5432/name"`

// The variables to look for in a .env file, in order of preference.
var (
	queryVariables  = []string{"DATABASE_URL"}
	listenVariables = []string{"DIRECT_URL", "DATABASE_URL_UNPOOLED", "POSTGRES_URL_NON_POOLING", "DATABASE_URL"}
)

var (
	// postgresScheme matches the schemes of libpq, JDBC, SQLAlchemy, Ecto, Rails, Django and Doctrine.
	postgresScheme = regexp.MustCompile(`(?i)^(jdbc:)?(postgres|postgresql|postgis|pgsql|psql|ecto)(\+\w+)?://`)
	// envLine matches a line of a .env file, or a value alone. Its groups are the name, and the
	// value in double quotes, in single quotes and without any.
	envLine = regexp.MustCompile(`^(?:(?:export\s+)?(\w+)\s*=\s*)?(?:"([^"]*)".*|'([^']*)'.*|(.*?)(?:\s+#.*)?)$`)
)

// findURL returns the URL in a text that has only that, or in the first of the variables that a .env
// file sets. It skips comments and blank lines. Errors never quote a value.
func findURL(text string, variables []string) (string, error) {
	values := map[string]string{} // the last one of each variable
	lines := 0
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		lines++
		m := envLine.FindStringSubmatch(line)
		values[m[1]] = cmp.Or(m[2:]...)
	}
	for _, name := range variables {
		if values[name] != "" {
			return checkedURL(values[name], name)
		}
	}
	switch {
	case lines == 0:
		return "", errors.New("it is empty: " + urlFormatHint)
	case lines > 1 || values[""] == "":
		return "", errors.New("it has neither a URL alone nor the variable DATABASE_URL: " + urlFormatHint)
	}
	return checkedURL(values[""], "it")
}

// checkedURL returns value if it is a PostgreSQL URL. what names it in errors.
func checkedURL(value, what string) (string, error) {
	switch {
	case strings.Contains(value, "${"), strings.HasPrefix(value, "$"):
		return "", errors.New("the URL refers to other variables, which are not expanded: write their values")
	case !postgresScheme.MatchString(value):
		return "", fmt.Errorf("%s holds no PostgreSQL URL: %s", what, urlFormatHint)
	}
	return value, nil
}
