package postgres

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const urlFormatHint = `write a URL like "postgres://user:password@host:5432/name"`

// Variable names to look for in a .env file, in order of preference.
var (
	queryVariables  = []string{"DATABASE_URL", "POSTGRES_URL"}
	listenVariables = []string{"DIRECT_URL", "DATABASE_URL_UNPOOLED", "POSTGRES_URL_NON_POOLING", "DATABASE_URL", "POSTGRES_URL"}
)

var (
	// postgresScheme matches the schemes of libpq, JDBC, SQLAlchemy, Ecto, Rails, Django and Doctrine.
	postgresScheme = regexp.MustCompile(`(?i)^(jdbc:)?(postgres|postgresql|postgis|pgsql|psql|ecto)(\+\w+)?://`)
	otherScheme    = regexp.MustCompile(`(?i)\b(mysql|mariadb|sqlite|sqlserver|mongodb|redis|prisma|https?)[\w+]*://`)
	// assignment matches the start of a line of a .env file, a shell script, a properties file or YAML.
	assignment = regexp.MustCompile(`^(?:export\s+|set\s+|\$env:)?([A-Za-z_][\w.-]*)(?:\s*=\s*|:\s+)`)
	// keywords matches libpq's form "host=db user=app".
	keywords        = regexp.MustCompile(`(^|\s)(host|port|dbname|database|user|service)\s*=`)
	semicolonPairs  = regexp.MustCompile(`(?i)^(host|server|user id|username|database)=[^;\s]*;\s*[\w ]+=`)
	trailingComment = regexp.MustCompile(`\s+#.*$`)
)

// findURL extracts the connection string from a hand-written file. It may stand alone or be
// assigned to a variable, with comments, blank lines and other variables around it. Errors
// never quote a value.
func findURL(text string, preferred []string) (string, error) {
	var lines []string
	found := map[string]string{} // last value per variable; key "" for a bare URL
	for _, line := range strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		lines = append(lines, line)
		name := ""
		value := strings.TrimPrefix(line, "psql ")
		if m := assignment.FindStringSubmatch(line); m != nil {
			name = m[1]
			value = line[len(m[0]):]
		}
		value = unquote(value)
		if before, twice := found[""]; twice && name == "" && value != before && postgresScheme.MatchString(value) {
			return "", errors.New("there is more than one URL: keep one")
		}
		setsPreferred := slices.Contains(preferred, name) && value != ""
		if postgresScheme.MatchString(value) || setsPreferred {
			found[name] = value
		}
	}
	if len(lines) == 0 {
		return "", errors.New("it is empty: " + urlFormatHint)
	}
	for _, name := range preferred {
		if value, ok := found[name]; ok {
			return connectionString(value, name)
		}
	}
	switch names := slices.Sorted(maps.Keys(found)); len(names) {
	case 0:
		return connectionString(unquote(strings.Join(lines, " ")), "")
	case 1:
		return connectionString(found[names[0]], names[0])
	default:
		return "", fmt.Errorf("there is more than one URL (%s): keep one, or name it DATABASE_URL", strings.Trim(strings.Join(names, ", "), ", "))
	}
}

// unquote returns a value without its quotes and without a comment after a URL.
func unquote(value string) string {
	if value != "" && strings.Contains("\"'`", value[:1]) {
		if inner, _, closed := strings.Cut(value[1:], value[:1]); closed {
			return inner
		}
	}
	if postgresScheme.MatchString(value) {
		return trailingComment.ReplaceAllString(value, "")
	}
	return value
}

// connectionString returns value if it is a PostgreSQL connection string, or else an error that
// describes what it is.
func connectionString(value, variable string) (string, error) {
	isURL := postgresScheme.MatchString(value)
	switch {
	case isURL && strings.Contains(value, "${"), variable != "" && strings.HasPrefix(value, "$"):
		return "", errors.New("the URL refers to other variables, which are not expanded: write their values")
	case isURL:
		return value, nil
	case semicolonPairs.MatchString(value):
		return "", errors.New("it is a .NET connection string with semicolons: " + urlFormatHint)
	case keywords.MatchString(value):
		return value, nil
	}
	if m := otherScheme.FindStringSubmatch(value); m != nil {
		return "", fmt.Errorf("it holds a %s URL, not one of PostgreSQL: %s", strings.ToLower(m[1]), urlFormatHint)
	}
	return "", errors.New("it holds no PostgreSQL URL (separate settings for host, user and password are not read): " + urlFormatHint)
}
