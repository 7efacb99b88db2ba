package identity

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// discoveryPath is appended to the issuer's URL (OpenID Connect Discovery 1.0, section 4).
const discoveryPath = "/.well-known/openid-configuration"

// discovery finds an issuer's key set through its discovery document.
type discovery struct {
	issuer Issuer
	setURL string // from the last valid document
}

// checkDiscovery returns an error if the issuer's name cannot be used for discovery.
func (is Issuer) checkDiscovery() error {
	if _, err := is.JWKS.checkURL("with discovery, the issuer", is.Name, "https://id.example.com"); err != nil {
		return err
	}
	if strings.ContainsAny(is.Name, "?#") || strings.HasSuffix(is.Name, discoveryPath) {
		return errors.New("with discovery, the issuer must be the claim iss of its tokens, without a query or " + discoveryPath)
	}
	return nil
}

// readSet downloads the document, then the key set. While the document is unavailable,
// the set is downloaded from its last address, so that withdrawn keys are still noticed.
func (d *discovery) readSet(ctx context.Context) ([]byte, error) {
	address, err := d.find(ctx)
	switch {
	case err == nil:
		d.setURL = address
	case d.setURL == "":
		return nil, fmt.Errorf("discovery document: %w", err)
	}
	return d.issuer.JWKS.get(ctx, "jwks_uri", d.setURL)
}

func (d *discovery) find(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout*3/5) // leaves time for the set
	defer cancel()
	name := d.issuer.Name
	jwks := d.issuer.JWKS
	document, err := jwks.get(ctx, "the issuer's "+discoveryPath, strings.TrimSuffix(name, "/")+discoveryPath)
	if err != nil {
		return "", err
	}
	if len(document) > jwk.MaxSetBytes {
		return "", fmt.Errorf("it has more than %d bytes", jwk.MaxSetBytes)
	}
	fields, err := strictjson.Select(document, "issuer", "jwks_uri")
	if err != nil {
		return "", err
	}
	if named, _ := strictjson.Text(fields["issuer"]); named != name {
		return "", fmt.Errorf("it names the issuer %.200q: the setting issuer must be exactly the same, a final / included", redact.Credentials(named))
	}
	address, _ := strictjson.Text(fields["jwks_uri"])
	u, err := jwks.checkURL("jwks_uri", address, exampleSetURL)
	if err != nil {
		return "", err
	}
	if u.Scheme == "http" && !jwks.PlainHTTP && strings.HasPrefix(strings.ToLower(name), "https:") {
		return "", errors.New("jwks_uri uses http although the issuer uses https: correct the provider's settings, or set plain_http: true")
	}
	return address, nil
}
