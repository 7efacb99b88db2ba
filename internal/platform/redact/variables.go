package redact

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	secretName = regexp.MustCompile(`(?i)SECRET|PASS(WORD|WD|PHRASE)|CREDENTIAL|_PWD$|` +
		`(TOKEN|(API|ACCESS|PRIVATE)_?KEYS?|(PG|DB|SSH)PASS|(^|[^A-Z])(KEY|PASS|AUTH|AUTHORIZATION|BEARER|PAT|JWT|DSN|COOKIE|WEBHOOK))($|[^A-Z])`)
	// These variables only describe a secret, or identify a record. STATUSWIRE_KEY is the name of a key.
	describingName = regexp.MustCompile(`(?i)_(FILE|PATH|DIR|SOCK|NAME|USER|USERNAME|HOST|TYPE|METHOD|MODE|TTL|TIMEOUT|LIMIT|` +
		`ALGORITHM|AUDIENCE|BUCKET|DOMAIN|EXPIRY|ISSUER|PROVIDER|REGION)$|PUBLIC_KEY$|^STATUSWIRE_KEY$`)

	// KEY alone is also the word for an object in a bucket.
	keyWord = regexp.MustCompile(`(?i)(^|[^A-Z])KEY($|[^A-Z])`)
	// A key that is used for one of these purposes is a secret, whatever it looks like.
	keyPurpose = regexp.MustCompile(`(?i)API|ACCESS|PRIVATE|CRYPT|SIGN|MASTER|HMAC`)
	// Base64 has slashes but no dots, and the last part of a dotted token is longer than an extension.
	objectName = regexp.MustCompile(`^(/?([\pL\pN _.=+-]+/)+[\pL\pN _.=+-]+\.[a-z][a-z0-9]{1,6}|([a-z0-9_.=-]{1,20}/)+|` +
		`[\pL\pN _.-]+\.(?i:avro|csv|docx|gz|html|jpe?g|jsonl?|log|mp[34]|parquet|pdf|png|sql|tar|tgz|tsv|txt|xlsx?|xml|ya?ml|zip))$`)

	// The address of a login service has only words in its path. A webhook's address is its secret.
	loginAddressName = regexp.MustCompile(`(?i)(AUTH|AUTHORIZATION|TOKEN)_(URL|URI|ENDPOINT)$`)
	plainAddress     = regexp.MustCompile(`^https?://[\w.-]+(:\d+)?(/([a-z]{1,16}\d?([.-][a-z]{1,16}|\.\d)*)?)*$`)
)

// AddVariable hides the value of an environment variable whose name suggests a secret, unless it
// is plainly none. In any variable it hides the passwords and tokens of URLs and connection strings.
func (s *Secrets) AddVariable(name, value string) {
	s.addEmbedded(name, value)
	if !secretName.MatchString(name) || describingName.MatchString(name) || isLocation(name, value) {
		return
	}
	s.addUnlessTrivial(name, value)
	if scheme, credential, _ := strings.Cut(value, " "); scheme == "Bearer" || scheme == "Basic" {
		s.addUnlessTrivial(name, credential)
	}
}

// AddSecretVariable is AddVariable for a variable that is known to be secret, whatever its value.
func (s *Secrets) AddSecretVariable(name, value string) {
	s.addEmbedded(name, value)
	s.add(name, value)
}

// isLocation reports whether a variable's value only says where a file, an object or a service is.
func isLocation(name, value string) bool {
	if filepath.IsAbs(value) || strings.Contains(value, "/") {
		if _, err := os.Stat(value); err == nil {
			return true
		}
	}
	isOnlyKey := !secretName.MatchString(keyWord.ReplaceAllString(name, "_")) && !keyPurpose.MatchString(name)
	isObject := isOnlyKey && objectName.MatchString(value)
	isService := loginAddressName.MatchString(name) && plainAddress.MatchString(value)
	return isObject || isService
}
