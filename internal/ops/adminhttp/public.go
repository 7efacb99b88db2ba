package adminhttp

import (
	"net/http"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

const (
	publicPrefix = "/v1/conversations/"
	publicPath   = publicPrefix + "{id}"
)

// publicRoutes is the table of the routes for service keys that manage conversations.
func publicRoutes() []route {
	on := func(method, path, operation string, handle func(*call) error) route {
		return route{Route: Route{method, publicPath + path, operation}, handle: handle}
	}
	return []route{
		on(http.MethodGet, "", "conversation.show", showBriefly),
		on(http.MethodPut, "", "conversation.put", putConversation),
		on(http.MethodDelete, "", "conversation.delete", forward),
		on(http.MethodPut, "/members/{user}", "conversation.add", changeMember),
		on(http.MethodDelete, "/members/{user}", "conversation.remove", changeMember),
		on(http.MethodPost, "/links", "conversation.share", withBody(http.StatusCreated)),
		on(http.MethodDelete, "/links/{link}", "conversation.unshare", forward),
		on(http.MethodPost, "/revoke-link", "conversation.unshare", withBody(http.StatusOK)),
		on(http.MethodDelete, "/links", "conversation.unshare-all", forward),
		on(http.MethodDelete, "/runs/{run}", "run.delete", forward),
	}
}

// Public serves the routes with which a service key manages its conversations on the public
// listener. It is safe for concurrent use.
type Public struct{ api *API }

// NewPublic returns the handler. It has its own limit on pending requests, so that services
// cannot crowd out operators. It does not use Deps.Import.
func NewPublic(deps Deps, opts Options) *Public { return &Public{New(deps, opts)} }

// Mount adds the routes to router. users gets the requests of users for the same path.
func (p *Public) Mount(router *httpapi.Router, users http.Handler) {
	for _, rt := range publicRoutes() {
		router.Handle(rt.Method+" "+rt.Path, func(r *httpapi.Request) error {
			if rt.Method == http.MethodGet && !bearer.IsKeyToken(r.Request) {
				users.ServeHTTP(r.Writer, r.Request)
				return nil
			}
			c := &call{api: p.api, r: r, route: rt, operation: rt.Operation}
			return c.clientError(c.serve((*call).authorizeService))
		})
	}
	router.HandleHTTP(http.MethodOptions+" "+publicPath, users)
}

// Authenticated reports whether r is for one of the routes, with a valid token of a key that
// manages conversations. It has no side effects and does not block.
func (p *Public) Authenticated(r *http.Request) bool {
	rest, ok := strings.CutPrefix(r.URL.Path, publicPrefix)
	_, rest, _ = strings.Cut(rest, "/")
	isRoute := rest == "" || rest == "revoke-link" || strings.HasPrefix(rest, "members/") || strings.HasPrefix(rest, "links")
	if !ok || !isRoute {
		return false
	}
	key, ok := p.api.deps.Auth.Peek(r)
	return ok && key.ManageConversations
}

// authorizeService returns an audited 403 unless the key manages the conversation in the path.
// Such a key may do no more than nats.conf allows a manager.
func (c *call) authorizeService(operation string) error {
	key := c.identity.Key
	if !key.ManageConversations {
		return c.api.deps.Auth.Forbid(c.r.Request, c.identity,
			"the key may not manage conversations here: use a service key that was created with --manage-conversations")
	}
	id, err := status.ParseConversationID(c.r.PathValue("id"))
	switch {
	case err != nil:
		return status.ErrBadRequest.Withf("%v", err)
	case !key.CoversConversation(id):
		return c.api.deps.Auth.Forbid(c.r.Request, c.identity, "the key may not manage conversation "+status.Quote(string(id))+": the id has none of its prefixes")
	case !c.api.permits(keyring.RoleManager, "admin."+operation+"."+string(keyring.RoleManager)):
		return c.api.deps.Auth.Forbid(c.r.Request, c.identity, "nats.conf does not allow managers to call "+operation)
	}
	return nil
}

// showBriefly omits the subscribers, which every node would have to count.
func showBriefly(c *call) error {
	return c.relay(http.StatusOK, fields{"id": c.r.PathValue("id"), "brief": true})
}

// PublicRoutes lists the routes of Public.
func PublicRoutes() (list []Route) {
	for _, rt := range publicRoutes() {
		list = append(list, rt.Route)
	}
	return list
}
