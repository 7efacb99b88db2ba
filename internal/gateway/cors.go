package gateway

import (
	"net/http"
	"net/url"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// setCORSHeaders allows the page to read the response.
func (p pageOrigin) setCORSHeaders(h http.Header) {
	h.Add("Vary", "Origin")
	if p.origin == "" {
		return
	}
	h.Set("Access-Control-Allow-Origin", p.origin)
	h.Set("Access-Control-Expose-Headers", "Retry-After, Date") // Date lets the page correct for clock skew
	if p.allowCookies {
		h.Set("Access-Control-Allow-Credentials", "true")
	}
}

// These headers are what token_access and access_claim are in INFO. The claim's name is percent-encoded.
const (
	tokenAccessHeader = "Status-Token-Access"
	accessClaimHeader = "Status-Access-Claim"
)

// announceTokenAccess tells the client if tokens list the conversations.
func (g *Gateway) announceTokenAccess(h http.Header) {
	if g.deps.AccessClaim != "" {
		h.Set(tokenAccessHeader, "true")
		h.Set(accessClaimHeader, url.PathEscape(g.deps.AccessClaim))
		h.Add("Access-Control-Expose-Headers", tokenAccessHeader+", "+accessClaimHeader)
	}
}

// checkOrigin rejects a request from a page that is not allowed, and sets the CORS headers.
func (g *Gateway) checkOrigin(r *httpapi.Request) error {
	page, ok := g.resolveOrigin(r.Request)
	if ok {
		page.setCORSHeaders(r.Writer.Header())
		return nil
	}
	g.recordOriginRejection(r.Request, g.clientAddress(r.Request))
	if r.Method == http.MethodGet {
		r.Writer.Header().Set("Access-Control-Allow-Origin", "*") // the page learns only why it was rejected
	}
	return httpError(clienterr.UpgradeOrigin())
}

// servePreflight returns the handler for the CORS preflight of a route with the given method.
func servePreflight(method string) httpapi.Handler {
	headers := "Authorization, Cache-Control, Last-Event-ID"
	if method != http.MethodGet {
		headers = "Authorization, Content-Type"
	}
	return func(r *httpapi.Request) error {
		h := r.Writer.Header()
		h.Set("Allow", method+", OPTIONS")
		h.Set("Access-Control-Allow-Methods", method)
		h.Set("Access-Control-Allow-Headers", headers)
		h.Set("Access-Control-Max-Age", "600") // seconds
		r.Writer.WriteHeader(http.StatusNoContent)
		return nil
	}
}
