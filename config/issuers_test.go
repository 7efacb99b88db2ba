package config_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
)

// keyFiles returns a directory with the key files that the test issuers refer to.
func keyFiles(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	write(t, filepath.Join(dir, "new.secret"), strings.Repeat("n", 40)+"\n")
	write(t, filepath.Join(dir, "old.secret"), strings.Repeat("o", 40))
	write(t, filepath.Join(dir, "app.pem"), string(jwktest.New(t, jwk.ES256, "").PEM(t)))
	return dir
}

func parseIssuers(t *testing.T, dir, text string) ([]identity.Issuer, error) {
	t.Helper()
	file := filepath.Join(dir, "statuswire.conf")
	write(t, file, text)
	o, err := config.Parse(file, []byte(text))
	return o.Token.Issuers, err
}

func TestParseIssuers(t *testing.T) {
	dir := keyFiles(t)
	got, err := parseIssuers(t, dir, `token {
  issuers: [
    { issuer: "https://id.example.com", audience: "statuswire", algorithms: ["RS256"], jwks_url: "https://id.example.com/.well-known/jwks.json", user_claim: "sub" }
    { issuer: "app", algorithms: ["ES256"], public_key_file: "app.pem" }
    { issuer: "legacy", algorithms: ["HS256"], secret_files: ["new.secret", "old.secret"] }
    { issuer: local, audience: web, algorithms: RS256, jwks_url: "http://127.0.0.1:9/keys", jwks_refresh: "1m", jwks_cooldown: "1s", jwks_max_stale: "1h", user_claim: id, user_claim_numbers: true }
  ]
  leeway: "5s"
}`)
	if err != nil {
		t.Fatal(err)
	}
	want := []identity.Issuer{
		{Name: "https://id.example.com", Audience: "statuswire", Algorithms: []jwk.Algorithm{jwk.RS256}, JWKS: identity.JWKS{URL: "https://id.example.com/.well-known/jwks.json"}, UserClaim: "sub"},
		{Name: "app", Algorithms: []jwk.Algorithm{jwk.ES256}, PublicKeyFile: filepath.Join(dir, "app.pem")},
		{Name: "legacy", Algorithms: []jwk.Algorithm{jwk.HS256}, SecretFiles: []string{filepath.Join(dir, "new.secret"), filepath.Join(dir, "old.secret")}},
		{
			Name: "local", Audience: "web", Algorithms: []jwk.Algorithm{jwk.RS256}, UserClaim: "id", UserClaimNumbers: true,
			JWKS: identity.JWKS{URL: "http://127.0.0.1:9/keys", Refresh: time.Minute, Cooldown: time.Second, MaxStale: time.Hour},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%+v\nwant\n%+v", got, want)
	}
}

func TestIssuerErrorsIncludeLineNumber(t *testing.T) {
	dir := keyFiles(t)
	write(t, filepath.Join(dir, "short.secret"), "short")
	write(t, filepath.Join(dir, "open.secret"), strings.Repeat("o", 40))
	write(t, filepath.Join(dir, "half.pem"), "-----BEGIN PUBLIC KEY-----\nMFkw")
	write(t, filepath.Join(dir, "ed.pem"), string(jwktest.New(t, jwk.EdDSA, "").PEM(t)))
	if err := os.Chmod(filepath.Join(dir, "open.secret"), 0o644); err != nil {
		t.Fatal(err)
	}
	const good = `{ issuer: "a", algorithms: [HS256], secret_files: [new.secret] }`
	for _, c := range []struct{ issuers, line, why string }{
		{`issuers: "a"`, "1", "must be a list of blocks"},
		{"issuers: [\n1\n]", "2", "each entry must be a block"},
		{"issuers: [\n" + good + "\n{ issuer: b, algorithm: [RS256] } ]", "3", `unknown key "token.issuers.algorithm": did you mean "token.issuers.algorithms"?`},
		{"issuers: [\n{ algorithms: [HS256], secret_files: [new.secret] } ]", "2", "without issuer"},
		{`issuers: [{ issuer: "a" }]`, "1", "has no algorithms"},
		{`issuers: [{ issuer: "a", algorithms: ["none"] }]`, "1", `the unsupported algorithm "none": use one of`},
		{`issuers: [{ issuer: "a", algorithms: [HS256, HS256], secret_files: [new.secret] }]`, "1", "twice"},
		{`issuers: [{ issuer: "a", algorithms: [RS256], secret_files: [new.secret] }]`, "1", "RS256 and no public key"},
		{`issuers: [{ issuer: "a", algorithms: [HS256], public_key_file: app.pem }]`, "1", "HS256 and no secret"},
		{`issuers: [{ issuer: "a", algorithms: [HS256], secret_files: [new.secret], public_key_file: app.pem }]`, "1", "a public key but no public-key algorithm"},
		{`issuers: [{ issuer: "a", algorithms: [ES256], secret_files: [new.secret], public_key_file: app.pem }]`, "1", "a secret but no HMAC algorithm"},
		{`issuers: [{ issuer: "a", algorithms: [RS256], jwks_url: "http://id.example.com/keys" }]`, "1", "use https"},
		{`issuers: [{ issuer: "a", algorithms: [RS256], jwks_url: "https://me:secret@id.example.com/keys" }]`, "1", "a user or a password"},
		{`issuers: [{ issuer: "a", algorithms: [RS256], jwks_url: "id.example.com" }]`, "1", "is not a URL"},
		{"issuers: [{ issuer: a, algorithms: [RS256], jwks_url: \"https://id.example.com\"\njwks_cooldown: 0 }]", "2", "it must be 1s to 1h"},
		{"issuers: [{ issuer: a, audience: a, algorithms: [RS256], jwks_url: \"https://id.example.com\"\nca_file: nowhere.pem }]", "2", "no such file"},
		{`issuers: [{ issuer: "a", algorithms: [ES256], public_key_file: app.pem, ca_file: app.pem }]`, "1", "no jwks_url"},
		{`issuers: [{ issuer: "a", algorithms: [HS256], secret_files: [new.secret], user_claim: exp }]`, "1", "user_claim"},
		{"issuers: [{ issuer: a, algorithms: [HS256]\nsecret_files: [new.secret,\nnowhere.secret] }]", "2", "no such file"},
		{"issuers: [{ issuer: a, algorithms: [HS256]\nsecret_files: short.secret }]", "2", "secret has 5 bytes"},
		{"issuers: [{ issuer: a, algorithms: [HS512]\nsecret_files: new.secret }]", "2", "HS512 needs at least 64"},
		{"issuers: [{ issuer: a, algorithms: [HS256]\nsecret_files: open.secret }]", "2", "accessible to every user"},
		{`issuers: [{ issuer: "a", algorithms: [HS256], secret_files: [""] }]`, "1", "empty string"},
		{"issuers: [{ issuer: a, algorithms: [ES256]\npublic_key_file: half.pem }]", "2", "is incomplete"},
		{"issuers: [{ issuer: a, algorithms: [ES256]\npublic_key_file: ed.pem }]", "2", "supports [EdDSA]"},
		{"issuers: [" + good + "\n" + good + "]", "1", `issuer "a" is listed twice`},
		{"issuers: [" + good + "]\nissuer: b", "2", "token.issuer cannot be combined with token.issuers"},
		{"issuers: [" + good + "]\nsecret: " + strings.Repeat("s", 40), "2", "token.secret cannot be combined with token.issuers"},
	} {
		_, err := parseIssuers(t, dir, "token { "+c.issuers+" }")
		if err == nil || !strings.HasPrefix(err.Error(), filepath.Join(dir, "statuswire.conf")+":"+c.line+": ") || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s\ngot %v\nwant line %s: %s", c.issuers, err, c.line, c.why)
		}
		if err != nil && (strings.Contains(err.Error(), "nnnn") || strings.Contains(err.Error(), "me:secret")) {
			t.Errorf("the error shows a secret: %v", err)
		}
	}
}

func TestSettingsForCommonProviders(t *testing.T) {
	for block, want := range map[string]string{
		`issuer: "https://id.example.com", discovery: true, audience: [web, mobile], audience_claim: client_id`:   "",
		`issuer: "http://keycloak:8080/realms/a", discovery: true, plain_http: true, no_audience: true`:           "",
		`issuer: a, algorithms: [PS512, ES512], jwks_url: "http://keycloak/certs", plain_http: true, audience: a`: "",
		`issuer: "http://keycloak:8080/realms/a", discovery: true`:                                                "plain_http: true",
		`issuer: "https://id.example.com", discovery: true`:                                                       "no_audience: true if they have none",
		`issuer: "https://id.example.com", discovery: true, audience: a, no_audience: true`:                       "remove one",
		`issuer: a, discovery: true`: "the issuer is not a URL",
		`issuer: "https://id.example.com/.well-known/openid-configuration", discovery: true`:  "must be the claim iss",
		`issuer: "https://id.example.com", discovery: true, jwks_url: "https://example.com"`:  "remove one",
		`issuer: "https://id.example.com", discovery: true, audience: []`:                     "it must be text, or a list",
		`issuer: "https://id.example.com", discovery: true, audience: [""]`:                   "empty",
		`issuer: "https://id.example.com", discovery: true, audience_claim: client_id`:        "no audience",
		`issuer: "https://id.example.com", discovery: true, audience: a, audience_claim: iss`: "registered claim",
	} {
		_, err := config.Parse("a.conf", []byte("token { issuers: [{ "+block+" }] }"))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", block, err, want)
		}
	}
	o, err := config.Parse("a.conf", []byte("token { audience: [web, mobile] }"))
	if err != nil || strings.Join(o.Token.OrSharedSecret([]byte("s")).Issuers[0].Audiences, " ") != "web mobile" {
		t.Errorf("token.audience: %+v, %v", o.Token, err)
	}
}
