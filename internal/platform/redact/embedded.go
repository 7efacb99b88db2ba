package redact

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	// Each has a user and a password.
	logins = []*regexp.Regexp{
		regexp.MustCompile(`://([^\s:/]*):([^\s/]+)@`),
		regexp.MustCompile(`://([^\s:/@\[]*):(\d*[^\s\d/@][^\s/@]*/[^\s@]*)@`), // an unescaped slash, but no port
		regexp.MustCompile(`^([^\s:/@]*):(.+)@(?:tcp|unix)\(`),                 // MySQL's driver for Go
		regexp.MustCompile(`jdbc:oracle:\w+:([^\s/@]+)/"?([^\s"]+)"?@`),
	}
	tokenAsUser = regexp.MustCompile(`https?://([^\s:/@]{20,})@`)

	secretParameter = regexp.MustCompile(`(?i)(pass(?:word|wd|phrase)|pwd|secret|token|(?:api|access|account|private|secret)_?key)` +
		`(?:\s+=\s*|=|["']\s*:\s*["'])`)
	// A quote within the value has a backslash, as for libpq, or is doubled, as for ADO.NET and ODBC.
	quotedValues = []*regexp.Regexp{
		regexp.MustCompile(`(?s)^(?:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")`),
		regexp.MustCompile(`^(?:'(?:[^']|'')*'|"(?:[^"]|"")*"|\{(?:[^}]|\}\})*\})`),
	}
	backslashed   = regexp.MustCompile(`(?s)\\(.)`)
	unescapeLines = strings.NewReplacer(`\\`, `\\`, `\n`, "\n")
	word          = regexp.MustCompile(`^(?:[^\s\\]|\\.?)*`)
	nextParameter = regexp.MustCompile(`[&;](?:[\w. -]+=.*)?$`)
)

// addEmbedded hides the passwords and tokens inside a URL or a connection string.
func (s *Secrets) addEmbedded(variable, text string) {
	add := func(escaped string) {
		inPath, _ := url.PathUnescape(escaped) // empty if it was not escaped correctly
		inQuery, _ := url.QueryUnescape(escaped)
		for _, value := range []string{escaped, inPath, inQuery} {
			s.addUnlessTrivial(variable, value)
		}
	}
	for _, login := range logins {
		for _, found := range login.FindAllStringSubmatch(text, -1) {
			user := found[1]
			password := found[2]
			switch {
			case isTrivial(user + ":" + password):
				s.add(variable, user+":"+password+"@")
			case isTrivial(password), password == user: // such as postgres:postgres
				add(user + ":" + password)
			default:
				add(password)
			}
		}
	}
	for _, found := range tokenAsUser.FindAllStringSubmatch(text, -1) {
		add(found[1])
	}
	for _, at := range secretParameter.FindAllStringSubmatchIndex(text, -1) {
		start := at[1]
		if last := text[start-1]; last == '"' || last == '\'' { // JSON
			start--
		}
		written, readings := parameterValue(text[start:], strings.Contains(text, ";"))
		for _, value := range readings {
			add(value)
		}
		// A short password would match ordinary text, so it is hidden only with its name.
		isShort := readings[0] != "" && !slices.ContainsFunc(readings, func(value string) bool { return !isTrivial(value) })
		if isShort && strings.EqualFold(text[at[2]:at[3]], "password") {
			s.add(variable, text[at[0]:start]+written)
		}
	}
}

// parameterValue reads the value that text begins with. The syntax of the connection string is
// unknown, so it returns each plausible reading, the likeliest first.
func parameterValue(text string, hasSemicolons bool) (written string, readings []string) {
	for _, quoted := range quotedValues {
		if found := quoted.FindString(text); len(found) > len(written) {
			written = found
		}
	}
	if written != "" {
		inner := written[1 : len(written)-1]
		quote := written[len(written)-1:]
		return written, []string{
			inner, strings.ReplaceAll(inner, quote+quote, quote),
			backslashed.ReplaceAllString(inner, "$1"), backslashed.ReplaceAllString(unescapeLines.Replace(inner), "$1"),
		}
	}
	written = nextParameter.ReplaceAllString(word.FindString(text), "")
	readings = []string{written, backslashed.ReplaceAllString(written, "$1")}
	if end := strings.IndexAny(written, `&;"'`); end >= 0 {
		readings = append(readings, written[:end])
	}
	if hasSemicolons { // only they end a value
		written, _, _ = strings.Cut(text, ";")
		readings = append([]string{written}, readings...)
	}
	return written, readings
}
