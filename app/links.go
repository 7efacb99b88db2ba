package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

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
		Secret: seed, Records: a.revocations, Keys: a.keyring, Created: a.directoryBucket.CachedCreation,
		KeepsRuns: a.opts.Runs.MaxAge == 0, RunsKeptUntil: a.runsKeptUntil, Audit: a.audit.Record, Logger: a.log,
	}
	if a.externalDirectory == nil {
		a.links = sharelink.New(a.directory, deps)
		return nil
	}
	deps.External = a.externalDirectory
	a.links = sharelink.New(a.directory, deps)
	watcher := sharelink.NewWatcher(a.links)
	a.linkWatcher.Store(watcher)
	return a.steps.start(ctx, watcher, "stop watching links")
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
	return until, nil
}
