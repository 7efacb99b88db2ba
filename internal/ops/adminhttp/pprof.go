package adminhttp

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"runtime/pprof"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// PprofPrefix is the path prefix of the profiles.
const PprofPrefix = "/debug/pprof/"

// The length of a CPU profile.
const (
	defaultProfileSeconds = 30
	maxProfileSeconds     = 300
)

// Pprof returns the handler for PprofPrefix, which serves Go runtime profiles to operator keys.
// It does not use net/http/pprof: importing that would expose profiles and the command line on
// http.DefaultServeMux in every program that embeds Statuswire.
func (a *API) Pprof() http.Handler {
	router := &httpapi.Router{Authenticate: a.router.Authenticate}
	for name, query := range map[string][]string{"profile": {"seconds"}, "heap": nil, "allocs": nil, "goroutine": nil} {
		rt := route{query: query, handle: func(c *call) error {
			a.opts.Logger.Info("admin API: taking a profile", "profile", name, "key", c.key())
			ctx, cancel := a.deps.Auth.WhileValid(c.r.Context(), c.identity)
			defer cancel()
			return c.sendProfile(ctx, name)
		}}
		router.Handle("GET "+PprofPrefix+name, func(r *httpapi.Request) error {
			c := &call{api: a, r: r, route: rt, operation: "pprof"}
			return c.clientError(c.serve((*call).authorizeProfile))
		})
	}
	return router
}

func (c *call) authorizeProfile(string) error {
	if c.identity.Key.Role != keyring.RoleOperator {
		return c.forbid("read profiles")
	}
	return nil
}

func (c *call) sendProfile(ctx context.Context, name string) (err error) {
	var profile bytes.Buffer
	if name == "profile" {
		err = c.profileCPU(ctx, &profile)
	} else {
		err = pprof.Lookup(name).WriteTo(&profile, 0)
	}
	if err == nil {
		_, _ = profile.WriteTo(&download{call: c}) // a client that has gone cannot be sent an error
	}
	return err
}

func (c *call) profileCPU(ctx context.Context, w io.Writer) error {
	seconds, err := c.query.Count("seconds", defaultProfileSeconds, maxProfileSeconds)
	if err != nil {
		return err
	}
	if pprof.StartCPUProfile(w) != nil {
		return httpapi.Errorf(http.StatusConflict, "another CPU profile is being taken: wait until it ends")
	}
	defer pprof.StopCPUProfile()
	duration := time.Duration(seconds) * time.Second
	c.r.SetWriteTimeout(duration + c.r.Timeout)
	pause.For(ctx.Done(), duration)
	return context.Cause(ctx)
}
