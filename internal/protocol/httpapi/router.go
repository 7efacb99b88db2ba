package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/statuswire/statuswire/status"
)

// Router selects a handler by method and path. Unlike http.ServeMux it reports 404 and 405 as
// JSON, and never redirects, so an id in a path may contain dots and escaped slashes. The zero
// value is ready. Add all routes before serving.
type Router struct {
	// NotFound serves the paths that match no route. Default: a 404 error.
	NotFound http.Handler
	// Authenticate, if set, runs before a 404 or 405 is reported. Its error takes precedence.
	Authenticate func(*Request) error

	routes []route
}

type route struct {
	method   string
	segments []string
	handler  http.Handler
}

// Handle adds a route. A pattern is a method and a path, such as "GET /v1/runs/{run}". A
// {wildcard} matches one segment that is not empty, and is available from Request.PathValue.
func (rt *Router) Handle(pattern string, h Handler) { rt.HandleHTTP(pattern, h) }

// HandleHTTP is Handle for a standard handler.
func (rt *Router) HandleHTTP(pattern string, h http.Handler) {
	method, path, _ := strings.Cut(pattern, " ")
	rt.routes = append(rt.routes, route{method, strings.Split(path, "/"), h})
}

// ServeHTTP implements http.Handler.
func (rt *Router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := cmp.Or(r.URL.RawPath, r.URL.EscapedPath())
	segments := strings.Split(path, "/")
	for i, escaped := range segments {
		var err error
		if segments[i], err = url.PathUnescape(escaped); err != nil || !utf8.ValidString(segments[i]) {
			Fail(w, r, status.ErrBadRequest.Withf("the path is not percent-encoded UTF-8"))
			return
		}
	}
	var allowed []string
	for _, route := range rt.routes {
		if !route.matches(segments) {
			continue
		}
		if route.method == r.Method {
			route.setPathValues(r, segments)
			route.handler.ServeHTTP(w, r)
			return
		}
		allowed = append(allowed, route.method)
	}
	if allowed == nil && rt.NotFound != nil {
		rt.NotFound.ServeHTTP(w, r)
		return
	}
	Handler(func(r *Request) error {
		if rt.Authenticate != nil {
			if err := rt.Authenticate(r); err != nil {
				return err
			}
		}
		if allowed != nil {
			return methodError(w, r.Method, allowed)
		}
		return Errorf(http.StatusNotFound, "no route matches %s: check the path, and percent-encode the ids in it", status.Quote(path))
	}).ServeHTTP(w, r)
}

func (rt route) matches(segments []string) bool {
	return slices.EqualFunc(rt.segments, segments, func(pattern, segment string) bool {
		fillsWildcard := strings.HasPrefix(pattern, "{") && segment != ""
		return pattern == segment || fillsWildcard
	})
}

func (rt route) setPathValues(r *http.Request, segments []string) {
	for i, pattern := range rt.segments {
		if strings.HasPrefix(pattern, "{") {
			r.SetPathValue(strings.Trim(pattern, "{}"), segments[i])
		}
	}
}

// MethodNotAllowed replies with 405 and the allowed methods.
func MethodNotAllowed(w http.ResponseWriter, r *http.Request, allowed ...string) {
	Fail(w, r, methodError(w, r.Method, allowed))
}

func methodError(w http.ResponseWriter, method string, allowed []string) error {
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	advised := slices.DeleteFunc(slices.Clone(allowed), func(m string) bool { return m == http.MethodOptions })
	return Errorf(http.StatusMethodNotAllowed, "method %s is not allowed: use %s", status.Quote(method), strings.Join(advised, " or "))
}

// GetOnly passes GET and HEAD requests to h, and rejects all others.
func GetOnly(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			MethodNotAllowed(w, r, http.MethodGet, http.MethodHead)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// NotFound returns a handler that replies with 404 and the message.
func NotFound(message string) http.Handler {
	return Handler(func(*Request) error { return Errorf(http.StatusNotFound, "%s", message) })
}
