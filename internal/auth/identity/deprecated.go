package identity

import (
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// deprecatedFields holds the deprecated fields of Options, which programs reach as
// app.Options.Token.
type deprecatedFields struct{ secret, name, audience string }

func (o Options) deprecated() deprecatedFields {
	return deprecatedFields{string(o.Secret), o.Issuer, o.Audience}
}

// FillDeprecated copies the only issuer into the deprecated fields, for programs that read
// them from a loaded configuration. The copies have no effect unless they are changed.
func (o Options) FillDeprecated() Options {
	if len(o.Issuers) != 1 {
		return o
	}
	is := o.Issuers[0]
	o.Secret = slices.Clone(is.Secret)
	o.Issuer = is.Name
	o.Audience = is.Audience
	if len(is.Secret) == 0 && len(is.SecretFiles) > 0 {
		// An unreadable file is reported later, by New.
		if text, err := safefile.ReadSharedSecret(is.SecretFiles[0], ""); err == nil {
			o.Secret = []byte(strings.TrimRight(string(text), " \t\r\n"))
		}
	}
	o.filledDeprecated = o.deprecated()
	return o
}

// ApplyDeprecated returns the options with the deprecated fields applied to Issuers. With
// several issuers it changes nothing, and Validate reports the conflict.
func (o Options) ApplyDeprecated() Options {
	set := o.deprecated()
	if set == o.filledDeprecated || len(o.Issuers) > 1 {
		return o
	}
	is := SharedSecret(nil).Issuers[0]
	if len(o.Issuers) == 1 {
		is = o.Issuers[0]
	}
	if set.secret != o.filledDeprecated.secret {
		is.Secret = o.Secret
		is.SecretFiles = nil
		if len(is.Secret) > 0 && !slices.ContainsFunc(is.Algorithms, jwk.Algorithm.Symmetric) {
			is.Algorithms = append(slices.Clone(is.Algorithms), jwk.HS256)
		}
	}
	if set.name != o.filledDeprecated.name {
		is.Name = set.name
	}
	if set.audience != o.filledDeprecated.audience {
		is.Audience = set.audience
		is.Audiences = nil
	}
	o.Issuers = []Issuer{is}
	o.filledDeprecated = set
	return o
}
