package redact

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	secretName = regexp.MustCompile(`(?i)SECRET|PASS(WORD|WD|PHRASE)|CREDENTIAL|_PWD$|` +
		`(TOKEN|(API|ACCESS|PRIVATE)_?KEYS?|(PG|DB|SSH)PASS|(^|[^A-Z])(KEY|PASS|AUTH|AUTHORIZATION|BEARER|PAT|JWT|DSN|COOKIE|WEBHOOK))($|[^A-Z])`)
	// These variables only describe a secret. STATUSWIRE_KEY is the name of a key.
	describingName = regexp.MustCompile(`(?i)_(FILE|PATH|DIR|SOCK|NAME|USER|USERNAME|HOST|TYPE|METHOD|MODE|TTL|TIMEOUT|LIMIT)$|PUBLIC_KEY$|^STATUSWIRE_KEY$`)

	urlCredentials   = regexp.MustCompile(`://([^\s:/@]*):([^\s/]+)@|https?://([^\s:/@]{20,})@`)
	secretParameters = regexp.MustCompile(`(?i)(?:password|pwd|secret|token|api_?key)=([^\s&;]+)`)
)

// AddVariable hides the value of an environment variable whose name suggests a secret, unless it
// is trivial or names a file. In any variable it hides what AddEmbedded does.
func (s *Secrets) AddVariable(name, value string) {
	s.AddEmbedded(value)
	if !secretName.MatchString(name) || describingName.MatchString(name) {
		return
	}
	if filepath.IsAbs(value) {
		if _, err := os.Stat(value); err == nil {
			return
		}
	}
	s.AddUnlessTrivial(value)
	if scheme, credential, _ := strings.Cut(value, " "); scheme == "Bearer" || scheme == "Basic" {
		s.AddUnlessTrivial(credential)
	}
}

// AddEmbedded hides the passwords and tokens inside a URL or a connection string.
func (s *Secrets) AddEmbedded(text string) {
	add := func(escaped string) {
		plain, _ := url.PathUnescape(escaped) // empty if it was not escaped correctly
		s.AddUnlessTrivial(escaped)
		s.AddUnlessTrivial(plain)
	}
	for _, found := range urlCredentials.FindAllStringSubmatch(text, -1) {
		user, password, token := found[1], found[2], found[3]
		if token == "" && (isTrivial(password) || password == user) { // such as postgres:postgres
			add(user + ":" + password)
		} else {
			add(password + token)
		}
	}
	for _, found := range secretParameters.FindAllStringSubmatch(text, -1) {
		add(found[1])
	}
}
