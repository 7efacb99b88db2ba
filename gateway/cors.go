package gateway

import "net/http"

// allow says in an answer that the page may read it (W3C CORS).
func (p page) allow(h http.Header) {
	h.Add("Vary", "Origin")
	if p.origin == "" {
		return
	}
	h.Set("Access-Control-Allow-Origin", p.origin)
	h.Set("Access-Control-Expose-Headers", "Retry-After, Date") // Date: the browser's clock may be wrong
	if p.cookies {
		h.Set("Access-Control-Allow-Credentials", "true")
	}
}

// preflight answers a browser that asks before it sends a page's request.
func preflight(w http.ResponseWriter, method string) {
	h := w.Header()
	h.Set("Allow", method+", OPTIONS")
	h.Set("Access-Control-Allow-Methods", method)
	headers := "Authorization, Cache-Control, Last-Event-ID"
	if method != http.MethodGet {
		headers = "Authorization, Content-Type"
	}
	h.Set("Access-Control-Allow-Headers", headers)
	h.Set("Access-Control-Max-Age", "600") // seconds
	w.WriteHeader(http.StatusNoContent)
}
