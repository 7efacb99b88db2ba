package app

import (
	"cmp"
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// tokenExplainer implements admin.TokenExplainer.
type tokenExplainer struct{ *App }

func (a tokenExplainer) ExplainToken(ctx context.Context, token string) (session.Explanation, error) {
	var x session.Explanation
	if a.opts.ExternalCallout {
		return x, status.ErrBadRequest.Withf("only your authorization service can verify a token, because callout { external: true } is set")
	}
	var denial *session.Denial
	if maxLen := cmp.Or(a.opts.Gateway.MaxControlLineBytes, gateway.DefaultOptions().MaxControlLineBytes); len(token) > maxLen {
		denial = &session.Denial{Reason: clienterr.ReasonTokenTooLong(maxLen), Final: true}
	} else if sharelink.IsToken(token) {
		x.User, denial = a.callout.CheckToken(ctx, token)
		x.Steps = append(x.Steps, session.Step{Name: "type", Found: "a read-only link", From: "the token"})
	} else {
		x.User, denial = a.callout.CheckToken(ctx, token) // do this first, because it may fetch keys
		if a.tokenDirectory != nil && denial == nil {
			x.Claim = new(a.claimOf(ctx, token))
			x.ClaimIssued = x.Claim.Issued()
		}
		for _, f := range a.verifier.Describe(token, time.Now()) {
			x.Steps = append(x.Steps, session.Step{Name: f.Name, Found: f.Text, From: "the token and the settings"})
		}
	}
	decision := session.Step{Name: "verdict", Found: "allowed", From: "length, signature, claims and revocations"}
	x.Allowed = denial == nil
	if !x.Allowed {
		x.Answer = denial.Reason
		decision.Found = "refused: " + denial.Reason
	}
	x.Steps = append(x.Steps, decision)
	return x, nil
}
