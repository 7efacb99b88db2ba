package app

import (
	"context"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/directory/tokenclaim"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// createCallout creates the callout, which decides no login before startLogins.
func (a *App) createCallout(context.Context) error {
	if a.opts.ExternalCallout {
		return nil
	}
	tokens := a.opts.Token.OrSharedSecret(a.keys.TokenSecret)
	tokens.Logger = a.log
	verifier, err := identity.New(tokens)
	if err != nil {
		return err
	}
	if claim := a.opts.Directory.Token; a.tokenDirectory != nil {
		verifier.ReadConversations(tokenclaim.PathOf(claim), claim.AllowAll)
	}
	a.verifier = verifier
	verifier.Start()
	a.steps.add("stop refreshing token keys", verifier.Stop)
	nc, err := a.connect(natsconf.ComponentCallout)
	if err != nil {
		return err
	}
	opts := a.opts.Callout
	opts.Logger = a.log
	opts.OnVerdict = a.onDecision
	if a.tokenDirectory != nil { // a user's tokens differ in what they may read
		opts.NativeInboxPerToken = true
	}
	deps := authcallout.Deps{
		ServerID:    a.engine.ServerID,
		Issuer:      a.keys.Issuer,
		Sessions:    a.sessions,
		Verifier:    sharelink.Verifier{Links: a.links, Users: verifier},
		Directory:   a.links,
		Revocations: a.revocations,
		Named:       a.namedKeys(),
		IsCutOff:    a.isCutOff,
	}
	if w := a.native.Load(); w != nil {
		deps.Native = w
	}
	if a.engine.SealsCallouts() {
		deps.XKey = a.keys.XKey
	}
	a.callout, err = authcallout.New(nc, deps, opts)
	if err != nil {
		return err
	}
	a.calloutUp.Store(true)
	a.steps.add("drain the callout", a.callout.Stop)
	return nil
}

// startLogins follows the components that serve named keys and native WebSocket clients. Only the
// running intake can discard the waiting statuses of a revoked key.
func (a *App) startLogins(ctx context.Context) error {
	if a.opts.ExternalCallout {
		return a.startCalloutObserver(ctx)
	}
	return a.callout.Start(ctx)
}

// startCalloutObserver starts observing the decisions of an external auth callout.
func (a *App) startCalloutObserver(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentCallout)
	if err != nil {
		return err
	}
	a.calloutObserver = authcallout.NewWitness(nc, authcallout.WitnessDeps{
		ServerID: a.engine.ServerID, Issuer: a.engine.CalloutIssuer(), Answers: natsconf.CalloutReplySubjects,
		Sessions: a.sessions, OnVerdict: a.onDecision,
	})
	return a.steps.start(ctx, a.calloutObserver, "stop observing the external callout")
}
