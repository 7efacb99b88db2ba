package conffile

import (
	"regexp"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/redact"
)

// Masked is the placeholder for a secret.
const Masked = "***"

var (
	// secretKey matches the keys that hold a secret in either configuration file.
	secretKey = regexp.MustCompile(`(?i)^(pass|pwd|pin|token|key|ek|prev_key|prev_ek|jwt|creds|credentials|default_sentinel|headers|resolver_preload|.*(password|secret|seed|encryption_key|_token)s?)$`)
	// publicKey matches the keys whose values are shown even if they come from the environment.
	publicKey = regexp.MustCompile(`(?i)^(server_name|name|listen|host|http|metrics|advertise|client_advertise|store_dir|allowed_origins|trusted_proxies)$`)
	// urlKey matches the keys whose values are URLs even without a scheme.
	urlKey = regexp.MustCompile(`(?i)^(routes|.*urls?)$`)

	credentials = regexp.MustCompile(`(?s)^([^@]*?://)?.*@`)
	parameters  = regexp.MustCompile(`(?s)[?#].*`)
)

// Mask returns a copy in which everything that may be a secret is Masked: values of keys
// such as password, NKey seeds, JWTs, private keys, the credentials and parameters of URLs, text from the
// environment, and text that defines a variable.
func Mask(root *Node) *Node { return mask(root, "", false) }

func mask(n *Node, key string, secret bool) *Node {
	// The token block in statuswire.conf is not itself a secret.
	isTokenBlock := n.Block() != nil && strings.EqualFold(key, "token")
	if secretKey.MatchString(key) && !isTokenBlock {
		secret = true
	}
	switch data := n.Data.(type) {
	case Block:
		block := Block{}
		for key, inner := range data {
			block[key] = mask(inner, key, secret)
		}
		return n.With(block)
	case List:
		list := List{}
		for _, inner := range data {
			element := *inner
			element.Referenced = n.Referenced
			list = append(list, mask(&element, key, secret))
		}
		return n.With(list)
	case string:
		mayBeSecret := (n.Env != "" || n.Referenced) && !publicKey.MatchString(key)
		if data != "" && (secret || mayBeSecret) {
			return n.With(Masked)
		}
		return n.With(maskText(data, urlKey.MatchString(key)))
	case int64, float64:
		if secret {
			return n.With(Masked)
		}
	}
	return n
}

func maskText(s string, isURL bool) string {
	if isURL && !strings.Contains(s, "://") && strings.Contains(s, "=") { // host=… password=…
		return Masked
	}
	if isURL || strings.Contains(s, "://") {
		if q := strings.IndexAny(s, "?#"); q >= 0 && strings.Contains(s[q:], "@") {
			return Masked // unclear where the credentials end
		}
		s = credentials.ReplaceAllString(s, "${1}"+Masked+"@")
		s = parameters.ReplaceAllString(s, "?"+Masked)
	}
	return strings.ReplaceAll(redact.Credentials(s), redact.Hidden, Masked)
}
