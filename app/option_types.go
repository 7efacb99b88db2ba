package app

import (
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// The types of Options that other modules have to name. Assign the remaining nested options field by
// field, as in opts.Gateway.Limits.Connections.Value = 5000.
type (
	// TokenOptions is the type of Options.Token.
	TokenOptions = identity.Options
	// Issuer is a source of users' tokens. It needs Algorithms, and keys in Secret, SecretFiles,
	// PublicKeyFile or JWKS. Name and Audience are the required iss and aud claims, and UserClaim
	// replaces sub. With JWKS, it needs Audience or NoAudience.
	Issuer = identity.Issuer
	// Algorithm is a token's signature algorithm, such as "HS256" or "RS256".
	Algorithm = jwk.Algorithm
	// JWKS locates an issuer's public keys: set URL or Discovery.
	JWKS = identity.JWKS

	// Webhook is a receiver of the events of runs. It needs a URL, and Secrets or a SecretFile.
	// Events selects the types that it gets.
	Webhook = webhooks.Receiver
	// WebhookSecrets are decoded secrets. Create them with ParseWebhookSecrets.
	WebhookSecrets = webhook.Secrets

	// CertificateFiles names the PEM files of a certificate and its key: Cert and Key.
	CertificateFiles = certificate.Files

	// DirectoryKind is the type of Options.Directory.Kind: "kv", "token", "postgres", "http" or "nats".
	DirectoryKind = external.Kind
)

// ParseWebhookSecrets reads the text of a webhook's secret file, such as "whsec_…".
func ParseWebhookSecrets(text string) (WebhookSecrets, error) {
	return webhook.ParseSecrets([]byte(text))
}
