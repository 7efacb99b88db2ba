package gateway

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// originPattern is one entry of Options.AllowedOrigins.
type originPattern struct {
	any        bool   // "*": every origin except "null"
	null       bool   // "null": sandboxed pages and local files
	scheme     string // "https"
	host       string // "app.example.com:8443", or ".example.com" with subdomains
	subdomains bool   // matches subdomains, but not the host itself
}

// parseOriginPattern reads "https://app.example.com", "https://*.example.com", "*" or
// "null".
func parseOriginPattern(s string) (originPattern, error) {
	switch s {
	case "*":
		return originPattern{any: true}, nil
	case "null":
		return originPattern{null: true}, nil
	}
	bad := func(reason string) (originPattern, error) {
		return originPattern{}, fmt.Errorf("allowed origin %q: %s; write it like \"https://app.example.com\" or \"https://*.example.com\"", s, reason)
	}
	scheme, host, ok := strings.Cut(strings.ToLower(s), "://")
	if !ok || (scheme != "http" && scheme != "https") {
		return bad("it does not start with http:// or https://")
	}
	rest, subdomains := strings.CutPrefix(host, "*.")
	if u, err := url.Parse(scheme + "://" + rest); err != nil || u.Host != rest || rest == "" || strings.ContainsAny(rest, "*@") {
		return bad("after the scheme only a host and a port may follow")
	}
	if subdomains {
		if !strings.Contains(rest, ".") {
			return bad("a wildcard over a whole top-level domain is not allowed")
		}
		return originPattern{scheme: scheme, host: "." + rest, subdomains: true}, nil
	}
	return originPattern{scheme: scheme, host: stripDefaultPort(scheme, rest)}, nil
}

// allowsUntrustedPages reports whether the pattern matches pages that anyone can create.
func (p originPattern) allowsUntrustedPages() bool { return p.any || p.null }

func (p originPattern) matches(scheme, host string) bool {
	switch {
	case p.allowsUntrustedPages():
		return p.any
	case p.scheme != scheme:
		return false
	case p.subdomains:
		return strings.HasSuffix(host, p.host) && len(host) > len(p.host)
	}
	return p.host == host
}

func stripDefaultPort(scheme, host string) string {
	if scheme == "https" {
		return strings.TrimSuffix(host, ":443")
	}
	return strings.TrimSuffix(host, ":80")
}

// checkOrigins validates AllowedOrigins together with TokenCookie. A page that anyone can
// create must not be able to log in with a visitor's cookie.
func checkOrigins(origins []string, cookie string) error {
	for _, o := range origins {
		p, err := parseOriginPattern(o)
		if err != nil {
			return err
		}
		if p.allowsUntrustedPages() && cookie != "" {
			return fmt.Errorf("allowed origin %q together with the cookie %q would let any website log in with a visitor's cookie: list specific origins, or disable the cookie", o, cookie)
		}
	}
	return nil
}

// pageOrigin describes the web page that sent a request, as reported by the browser.
type pageOrigin struct {
	origin       string // empty for non-browser clients and same-origin requests
	allowCookies bool   // the page may use the token cookie
}

// resolveOrigin reports whether the page that sent an upgrade (RFC 6455, section 10.2) or a
// request is allowed. A request without Origin normally comes from a non-browser client or a
// same-origin page. Cross-site images and links omit it too, and are recognized by
// Sec-Fetch-Site (W3C Fetch Metadata).
func (g *Gateway) resolveOrigin(r *http.Request) (pageOrigin, bool) {
	origins := r.Header["Origin"]
	switch {
	case len(origins) == 0:
		site := r.Header.Get("Sec-Fetch-Site")
		return pageOrigin{allowCookies: true}, site == "" || site == "same-origin" || site == "none"
	case len(origins) > 1:
		return pageOrigin{}, false
	}
	p := pageOrigin{origin: origins[0]}
	if p.origin == "null" {
		return p, slices.ContainsFunc(g.origins, func(o originPattern) bool { return o.null })
	}
	scheme, host, ok := strings.Cut(strings.ToLower(p.origin), "://")
	if !ok {
		return p, false
	}
	host = stripDefaultPort(scheme, host)
	if scheme == g.scheme(r) && host == ownHost(scheme, r) {
		p.allowCookies = true
		return p, true
	}
	allowed := false
	for _, o := range g.origins {
		if o.matches(scheme, host) {
			allowed = true
			p.allowCookies = p.allowCookies || !o.allowsUntrustedPages()
		}
	}
	return p, allowed
}

// scheme returns the scheme that the client used, "http" or "https". X-Forwarded-Proto is
// honored only from a trusted proxy, and only with a single value.
func (g *Gateway) scheme(r *http.Request) string {
	if r.TLS != nil {
		return "https"
	}
	protos := r.Header["X-Forwarded-Proto"]
	if peer, err := netip.ParseAddrPort(r.RemoteAddr); err != nil || len(protos) != 1 || !g.isTrustedProxy(peer.Addr()) {
		return "http"
	}
	if strings.EqualFold(protos[0], "https") {
		return "https"
	}
	return "http"
}

func ownHost(scheme string, r *http.Request) string {
	return stripDefaultPort(scheme, strings.ToLower(r.Host))
}

// originHint returns advice for the operator if a same-host origin was rejected only because
// the request's scheme differs, and "" otherwise.
func (g *Gateway) originHint(r *http.Request) string {
	scheme, host, _ := strings.Cut(strings.ToLower(r.Header.Get("Origin")), "://")
	if stripDefaultPort(scheme, host) != ownHost(scheme, r) || scheme == g.scheme(r) {
		return ""
	}
	return "the origin is this server's host over " + scheme + ", but the request arrived over " + g.scheme(r) +
		": configure the proxy to send X-Forwarded-Proto and add it to trusted_proxies"
}
