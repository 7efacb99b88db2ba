package config

import (
	"fmt"
	"os"
	"strings"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/keys"
	utf "github.com/statuswire/statuswire/internal/platform/textenc"
)

// sole is the one issuer that the block token itself describes, by its secret.
func implicitIssuer(o *app.Options) *identity.Issuer {
	if len(o.Token.Issuers) == 0 {
		o.Token.Issuers = []identity.Issuer{{Algorithms: []jwk.Algorithm{jwk.HS256}}}
	}
	return &o.Token.Issuers[0]
}

func implicitIssuerText(to func(*identity.Issuer) *string) kind {
	var s string
	k := text(func(*app.Options) *string { return &s })
	read := k.set
	k.set = func(o *app.Options, v value) error {
		err := read(o, v)
		if err == nil && s != "" {
			*to(implicitIssuer(o)) = s
		}
		return err
	}
	return k
}

// secret is a secret in the file itself, or in the environment, from where it gets
// into the file by $NAME.
func secret() kind {
	return kind{want: "text of at least 32 bytes", show: func(value) string { return "not usable" }, set: func(o *app.Options, v value) error {
		s, err := readText(v.data)
		if err != nil || s == "" {
			return err
		}
		if _, err := jwk.Secret([]byte(s), jwk.HS256); err != nil {
			return err
		}
		implicitIssuer(o).Secret = []byte(s)
		return checkSecretNotReadable(v.file, s)
	}}
}

// hidden refuses a configuration file in which every user of the machine can read
// the secret.
func checkSecretNotReadable(file, secret string) error {
	text, err := os.ReadFile(file)
	if err == nil {
		text, err = utf.Decode(text)
	}
	if err != nil || !strings.Contains(string(text), secret) {
		return nil // the text is not of a file, or the secret is of the environment
	}
	if err := keys.CheckSecretFile(file); err != nil {
		return fmt.Errorf("%w, and replace the secret if others may have seen it; or move it to a separate file and set secret_file", err)
	}
	return nil
}

// secretFile names a file with the secret; relative names are relative to the
// configuration file. White space at the end of the file is not part of it.
func secretFile() kind {
	return kind{want: "the path of a file", set: func(o *app.Options, v value) error {
		name, err := readText(v.data)
		if err != nil || name == "" {
			return err
		}
		name = resolvePath(v.file, name)
		if _, err := identity.ReadSecret(name, []jwk.Algorithm{jwk.HS256}); err != nil {
			return err
		}
		implicitIssuer(o).SecretFiles = []string{name}
		return nil
	}}
}
