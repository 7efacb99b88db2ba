package config

import (
	"fmt"
	"os"
	"strings"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	utf "github.com/statuswire/statuswire/internal/platform/textenc"
)

// implicitIssuer returns the single HS256 issuer that is configured directly in the token
// block, creating it if necessary.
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

// secret accepts a token secret written in the file or supplied through a $NAME variable.
func secret() kind {
	return kind{want: "text of at least 32 bytes", show: func(value) string { return "not usable" }, set: func(o *app.Options, v value) error {
		s, err := readText(v.data)
		if err != nil || s == "" {
			return err
		}
		if _, err := jwk.NewSecretKey([]byte(s), jwk.HS256); err != nil {
			return err
		}
		implicitIssuer(o).Secret = []byte(s)
		return checkSecretNotReadable(v.file, s)
	}}
}

// checkSecretNotReadable returns an error if the configuration file contains the secret and is
// world-readable.
func checkSecretNotReadable(file, secret string) error {
	text, err := os.ReadFile(file)
	if err == nil {
		text, err = utf.Decode(text)
	}
	if err != nil || !strings.Contains(string(text), secret) {
		return nil // not parsed from a file, or the secret came from the environment
	}
	if err := safefile.CheckSecretFile(file); err != nil {
		return fmt.Errorf("%w, and replace the secret if others may have seen it; or move it to a separate file and set secret_file", err)
	}
	return nil
}

// secretFile accepts the path of a secret file, resolved relative to the configuration file.
// Trailing whitespace is not part of the secret.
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
