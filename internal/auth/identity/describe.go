package identity

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// Finding compares one part of a token with the settings.
type Finding struct{ Name, Text string }

// Describe compares a token's header and claims with the settings, to help an operator debug
// it. It does not verify the signature, and findings never contain the signature.
func (v *Verifier) Describe(token string, now time.Time) []Finding {
	if strings.Count(token, ".") == 4 {
		return []Finding{{"form", "five parts: an encrypted token (JWE), such as a session cookie; a signed JWT has three"}}
	}
	t, tokenErr := parseJWS(token)
	if tokenErr != nil {
		return []Finding{{"form", "not a JWT that can be read: three parts in base64url, separated by dots"}}
	}
	claims, tokenErr := readObject(t.payload, v.claims)
	if tokenErr != nil {
		return []Finding{{"claims", tokenErr.Reason}}
	}
	is := v.defaultIssuer
	if is == nil {
		is, _ = v.issuerOf(t)
	}
	if is == nil {
		var names []string
		for _, known := range v.issuers {
			names = append(names, known.name)
		}
		return []Finding{{"issuer", fmt.Sprintf("iss is %s; the configured issuers are %q", formatClaim(claims["iss"]), names)}}
	}
	return is.describe(t, claims, now)
}

func (is *issuer) describe(t jws, claims map[string]json.RawMessage, now time.Time) []Finding {
	r := is.rules
	issuer := "any issuer is accepted"
	audience := "the settings name no audience, so a token must name none"
	if is.name != "" {
		issuer = "it is a configured issuer"
	}
	if len(r.audiences) > 0 {
		audience = fmt.Sprintf("the settings accept %q", r.audiences)
	}
	findings := []Finding{
		{"issuer", fmt.Sprintf("iss is %s; %s", formatClaim(claims["iss"]), issuer)},
		{"algorithm", fmt.Sprintf("alg is %.100q, typ is %s; the settings allow %v", t.algorithm, formatClaim(t.typ), is.algorithms)},
		{"key", fmt.Sprintf("kid is %.100q; %s", t.kid, is.describeKeys(jwk.Algorithm(t.algorithm)))},
		{"expiry", fmt.Sprintf("exp is %s; the leeway is %v", formatTimeClaim(claims["exp"], now), r.leeway)},
		{"start", fmt.Sprintf("nbf is %s, iat is %s; each may be %v ahead", formatTimeClaim(claims["nbf"], now), formatTimeClaim(claims["iat"], now), r.maxClockAhead)},
		{"audience", fmt.Sprintf("%s is %s; %s", r.audienceClaim, formatClaim(claims[r.audienceClaim]), audience)},
		{"user", fmt.Sprintf("%s is %s", r.userClaim, formatClaim(claims[r.userClaim]))},
	}
	if r.conversations.isRead() {
		findings = append(findings, r.conversations.describe(claims))
	}
	return findings
}

func (is *issuer) describeKeys(a jwk.Algorithm) string {
	var ids []string
	for _, from := range is.sources {
		for _, k := range from.keys() {
			if k.Supports(a) {
				ids = append(ids, k.ID())
			}
		}
	}
	text := fmt.Sprintf("keys for this algorithm: %d", len(ids))
	if ids = slices.DeleteFunc(ids, func(id string) bool { return id == "" }); len(ids) > 0 {
		text += fmt.Sprintf(", with the ids %q", ids)
	}
	return text
}

func formatClaim(claim json.RawMessage) string {
	if claim == nil {
		return "missing"
	}
	if s, ok := strictjson.Text(claim); ok {
		return fmt.Sprintf("%.200q", s)
	}
	return fmt.Sprintf("%.200s", claim)
}

func formatTimeClaim(claim json.RawMessage, now time.Time) string {
	at, ok := numericDate(claim)
	if !ok {
		return formatClaim(claim)
	}
	direction := "ago"
	if at.After(now) {
		direction = "ahead"
	}
	return fmt.Sprintf("%s (%v %s)", at.UTC().Format(time.RFC3339), at.Sub(now).Abs().Round(time.Second), direction)
}
