package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

func (a *App) startLinks(ctx context.Context) error {
	seed, err := a.keys.Issuer.Seed()
	if err != nil {
		return err
	}
	deps := sharelink.Deps{
		Secret: seed, Records: a.revocations, Keys: a.keyring, EarlierCreation: a.earlierCreation(),
		KeepsRuns: a.opts.Runs.MaxAge == 0, RunsKeptUntil: a.runsKeptUntil, Audit: a.audit.Record, Logger: a.log,
		HasNativeListener: a.opts.Callout.NativeWebSocket, AuditedLinks: a.auditedLinks,
	}
	if a.externalDirectory != nil {
		deps.External = a.externalDirectory
	}
	a.links = sharelink.New(a.directory, deps)
	watcher := sharelink.NewWatcher(a.links)
	if a.externalDirectory != nil {
		a.linkWatcher.Store(watcher)
	}
	return a.steps.start(ctx, watcher, "stop watching links")
}

// earlierCreation implements sharelink.Deps.EarlierCreation. Only the built-in directory signs a time. Links that
// a change has ended under release 0.8 stay ended, and an external directory lacks its notes on earlier links.
func (a *App) earlierCreation() func(status.ConversationID) time.Time {
	switch {
	case a.conversations != nil && a.previousDirectory != "":
		return func(status.ConversationID) time.Time { return time.Time{} }
	case a.tokenDirectory != nil && a.previousDirectory == external.KV:
		return a.directoryBucket.CachedCreation
	}
	return nil
}

// runsKeptUntil implements sharelink.Deps.RunsKeptUntil. It reads what the link's page will read.
func (a *App) runsKeptUntil(ctx context.Context, c status.ConversationID, run string, holder status.UserID) (time.Time, error) {
	request := status.RunRequest{Op: runop.Get, Run: run, Parts: new(false)}
	if run == "" {
		request = status.RunRequest{Op: runop.List, Steps: new(false)}
	}
	body, _ := json.Marshal(request) // strings always encode
	var reply struct {
		KeptUntil time.Time    `json:"kept_until"`
		Runs      []status.Run `json:"runs"`
	}
	data, err := a.doRunRequest(ctx, c, holder, body)
	if err == nil {
		err = json.Unmarshal(data, &reply)
	}
	if err != nil && !errors.Is(err, status.ErrRunNotFound) {
		return time.Time{}, err
	}
	maxAge := cmp.Or(a.opts.Runs.MaxAge, a.opts.Engine.Retention.MaxAge, engine.DefaultOptions().Retention.MaxAge)
	until := cmp.Or(reply.KeptUntil, time.Now().Add(maxAge))
	for _, listed := range reply.Runs {
		if !listed.KeptUntil.IsZero() && listed.KeptUntil.Before(until) {
			until = listed.KeptUntil
		}
	}
	return until, err
}
