package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/phoenix"
	"github.com/statuswire/statuswire/status"
)

// DefaultPhoenixPath is where Phoenix applications usually mount their socket.
const DefaultPhoenixPath = "/socket"

// PhoenixOptions are the settings of the transport for Phoenix Channels clients.
type PhoenixOptions struct {
	// Enabled makes MountPhoenix add the endpoint. Default: false.
	Enabled bool

	// Path is the path that clients pass to their Socket; the endpoint is Path + "/websocket".
	// Default: DefaultPhoenixPath.
	Path string

	// QueryToken accepts the token in the query parameter token, which proxies may log.
	// Default: false.
	QueryToken bool
}

var phoenixPathPattern = regexp.MustCompile(`^(/[\w~-][\w.~-]*)+$`)

// Validate returns an error if Path cannot be served.
func (o PhoenixOptions) Validate() error {
	path := cmp.Or(o.Path, DefaultPhoenixPath)
	if !phoenixPathPattern.MatchString(path) {
		return errors.New("it must be a URL path like /socket, without a trailing slash")
	}
	if strings.HasSuffix(path, "/websocket") {
		return errors.New("leave out /websocket, which the client appends")
	}
	if first := strings.Split(path, "/")[1]; slices.Contains([]string{"v1", "assets", "healthz", "readyz", "metrics"}, first) {
		return fmt.Errorf("the server uses /%s itself: choose another path", first)
	}
	return nil
}

// MountPhoenix adds the Phoenix endpoint to mux, if Options.Phoenix enables it.
func (g *Gateway) MountPhoenix(mux *http.ServeMux) {
	o := g.opts.Phoenix
	if !o.Enabled {
		return
	}
	endpoint := phoenix.New(phoenix.Deps{
		Hub: g.hub, Fanout: g.deps.Fanout, Directory: g.deps.Directory, Members: g.deps.Members, Checkpoints: g.deps.Marks,
	}, phoenix.Options{
		QueryToken: o.QueryToken, Compression: g.opts.Compression, MaxMessageBytes: g.opts.MaxPayloadBytes,
		Frames: g.opts.Limits.Frames, PingInterval: g.opts.PingInterval, PongTimeout: g.opts.PongTimeout, AckInterval: g.opts.ReceiptInterval,
	})
	mux.HandleFunc(o.Path+"/websocket", func(w http.ResponseWriter, r *http.Request) { g.servePhoenix(w, r, endpoint) })
	mux.Handle(o.Path+"/longpoll", httpapi.GetOnly(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		// Plain text: a JSON body would stall the client.
		http.Error(w, "long polling is not supported: remove the socket option longPollFallbackMs", http.StatusNotFound)
	})))
}

// servePhoenix is like ServeHTTP for a Phoenix client, which is logged in before the upgrade.
func (g *Gateway) servePhoenix(w http.ResponseWriter, r *http.Request, endpoint *phoenix.Endpoint) {
	remote, cookie, ok := g.precheckUpgrade(w, r)
	if !ok {
		return
	}
	hs, rejection := endpoint.Check(r, cookie)
	if rejection != nil {
		g.refuseHandshake(w, r, remote, rejection)
		return
	}
	if t, ok := g.hijack(w, r, remote); ok {
		t.slot.rejectsWithHTTP = true // login errors are sent as an HTTP status
		g.serveSession(t, &endpoint.NewSocket(t.conn, t.in, hs, remote, t.slot).Session)
	}
}

// validatePhoenix validates o.Phoenix and adds the option's name to the error.
func (o Options) validatePhoenix() error {
	if err := o.Phoenix.Validate(); err != nil {
		return fmt.Errorf("Phoenix.Path is %s: %w", status.Quote(o.Phoenix.Path), err)
	}
	return nil
}
