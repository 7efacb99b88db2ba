package gateway

import (
	"net/http"

	"github.com/statuswire/statuswire/internal/transport/runsapi"
	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/status"
)

var errNoOrigin = status.ErrOriginNotAllowed.Withf("a POST with the cookie needs an Origin header: send one, or send the token in the Authorization header")

// mountRuns adds the routes on which users read, cancel and answer runs.
func (g *Gateway) mountRuns(mux *http.ServeMux) {
	for _, route := range runsapi.Routes() {
		if op, ok := route.UserOperation(); ok {
			mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) { g.answerRun(w, r, op) })
		}
	}
}

func (g *Gateway) answerRun(w http.ResponseWriter, r *http.Request, op runsapi.Operation) {
	page, ok := g.admitPage(w, r, op.Method())
	if !ok {
		return
	}
	if r.Method != http.MethodGet && g.mayBeForged(r, page) {
		g.refuseOrigin(r, g.clientAddress(r))
		sse.Refuse(w, http.StatusForbidden, 0, errNoOrigin)
		return
	}
	request, bad := op.Read(r) // before admission, so that a slow body holds no handshake slot
	if bad != nil {
		runsapi.Refuse(w, r, bad, 0)
		return
	}
	g.stream(w, r, page, func(*http.Request) (sse.Body, error) { return sse.Document(status.EdgeRun, request.Execute), nil })
}

// mayBeForged reports whether a request relies on the cookie without showing which page sent
// it. pageOf has already refused requests that show a foreign page.
func (g *Gateway) mayBeForged(r *http.Request, p page) bool {
	if p.origin != "" || r.Header.Get("Sec-Fetch-Site") == "same-origin" {
		return false
	}
	header, _ := g.requestToken(r, page{})
	return header == "" && g.cookieToken(r) != ""
}
