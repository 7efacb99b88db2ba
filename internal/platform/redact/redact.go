// Package redact removes secrets from messages that quote what an operator wrote: a
// setting, a flag, a file name. People put secrets in the wrong place, and error
// messages end up in logs and tickets. Secrets hides known values in what the command line
// publishes.
package redact

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Hidden replaces a value that may be a secret.
const Hidden = "[hidden]"

// placeholder is the user information of the example URLs in our own messages.
const placeholder = "://user:password@"

var (
	// A password may hold any character unescaped, so the match ends at the last @.
	userInfo = regexp.MustCompile(`://(?:[^"\n]|"[^\s:,])*@`)
	// A URL that was cleaned as a file path has lost one slash.
	cleanedUserInfo  = regexp.MustCompile(`(\w\w:/)[^/\s:]*:.*?@(?:\S*@)?`)
	query            = regexp.MustCompile(`(:/[^\s"'?]*\?)[^\s"']+`)
	secretAssignment = regexp.MustCompile(`(?i)((?:pwd|secret|token)=|password *= *)('[^']*'|[^\s"]+)`)
	// JWTs, nkey seeds, keys' tokens, webhook secrets and private keys in PEM.
	credential = regexp.MustCompile(`\beyJ[\w-]{8,}\.[\w.-]*|\bS[A-Z2-7]{57}\b|swk_[\w-]{24,}|\bwhsec_[\w+/=]{8,}|` +
		`-----BEGIN [A-Z ]*PRIVATE KEY-----(?s:.*?-----END [A-Z ]*-----|(?:[\w+/=\s]|\\[nr])*)`)
)

// Credentials hides anything that has the form of a credential: the user, password and query of
// a URL, password=…, a JWT, an nkey seed, a key's token, a webhook secret or a private key.
func Credentials(message string) string {
	message = userInfo.ReplaceAllStringFunc(message, func(found string) string {
		if found == placeholder {
			return found
		}
		return "://" + Hidden + "@"
	})
	message = cleanedUserInfo.ReplaceAllString(message, "${1}"+Hidden+"@")
	message = query.ReplaceAllString(message, "${1}"+Hidden)
	message = secretAssignment.ReplaceAllString(message, "${1}"+Hidden)
	return credential.ReplaceAllString(message, Hidden)
}

var (
	quoted     = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|\B'[^'\s]+'\B`)
	openFailed = regexp.MustCompile(`(?s)\b(open|stat) (.+?): (no such file|file name too long|not a directory|The system cannot find)`)
)

// Message is Credentials for a message about a configuration. It also hides quoted
// values that look like secrets, and the names of missing files that File hides.
func Message(message string) string {
	message = openFailed.ReplaceAllStringFunc(message, func(found string) string {
		part := openFailed.FindStringSubmatch(found)
		return part[1] + " " + File(".", part[2]) + ": " + part[3]
	})
	message = quoted.ReplaceAllStringFunc(message, func(found string) string {
		quote := found[:1]
		return quote + Value(found[1:len(found)-1]) + quote
	})
	return Credentials(message)
}

// minSecretBytes is the length of the shortest token secret.
const minSecretBytes = 32

var (
	schemeless   = regexp.MustCompile(`.@`) // user:password@host, or its end
	longWord     = regexp.MustCompile(`[A-Za-z0-9+]{16,}`)
	variableName = regexp.MustCompile(`^\$?[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$`)
	dottedName   = regexp.MustCompile(`^[\w*$>/:@\[\]-]+(\.[\w*$>/:@\[\]-]+)+$`) // a host, subject or setting
)

// Value returns a form of value that is safe to quote in a message: Hidden if it is as long or
// as random as a secret, and without credentials if it is a URL.
func Value(value string) string {
	if strings.Contains(value, "://") || isPath(".", value) {
		return Credentials(value)
	}
	if schemeless.MatchString(value) {
		return Hidden + value[strings.LastIndex(value, "@"):]
	}
	if len(value) >= minSecretBytes && !variableName.MatchString(value) && !dottedName.MatchString(value) {
		return Hidden
	}
	for _, word := range longWord.FindAllString(value, -1) {
		if len(word) >= minSecretBytes || strings.ContainsAny(word, "0123456789") {
			return Hidden
		}
	}
	return Credentials(value)
}

// File returns a form of the file name, relative to dir, that is safe to quote in a message. A
// name that does not exist and does not look like a path may be the secret itself, so it
// becomes Hidden.
func File(dir, name string) string {
	if isPath(dir, name) {
		return name
	}
	return Hidden
}

var firstDirectory = regexp.MustCompile(`^/?[^/]+/`)

var knownExtension = regexp.MustCompile(`(?i)^[\w./\\: ~-]*\.(pem|crt|cer|key|pub|secret|url|txt|env|conf|json|jwt|token|nk|creds)$`)

// isPath reports whether the file exists, or its name has a usual extension or starts in
// a directory that exists.
func isPath(dir, name string) bool {
	exists := func(name string) bool {
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		_, err := os.Stat(name)
		return err == nil
	}
	switch {
	case exists(name):
		return true
	case Credentials(name) != name || strings.ContainsAny(name, "@=\n"):
		return false
	case knownExtension.MatchString(name):
		return true
	}
	// Base64 has slashes too, also as its first character.
	first := firstDirectory.FindString(filepath.ToSlash(name))
	return first != "" && exists(first) && !longWord.MatchString(filepath.Base(name))
}
