package httpapi

import (
	"cmp"
	"fmt"
	"html"
	"net/http"
	"path"
	"slices"
	"strings"
)

// Depth returns how many directories lie between the listener's root and the requested file, as
// a client counts them when it resolves a relative URL (RFC 3986, section 5.2).
func Depth(r *http.Request) (depth int) {
	segments := strings.Split(strings.TrimPrefix(cmp.Or(r.URL.RawPath, r.URL.EscapedPath()), "/"), "/")
	for _, segment := range segments[:len(segments)-1] {
		switch segment {
		case ".":
		case "..":
			depth = max(0, depth-1)
		default:
			depth++
		}
	}
	return depth
}

// Redirect sends the client to target, an escaped path from the listener's root, with the same
// query. The Location is relative, so it keeps a prefix that a proxy has removed.
func Redirect(w http.ResponseWriter, r *http.Request, target string, code int) {
	location := cmp.Or(strings.Repeat("../", Depth(r)), "./") + strings.TrimPrefix(target, "/")
	if r.URL.RawQuery != "" {
		location += "?" + r.URL.RawQuery
	}
	w.Header().Set("Location", location)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(code)
	fmt.Fprintf(w, "<a href=\"%s\">%s</a>\n", html.EscapeString(location), http.StatusText(code))
}

// RelativeRedirects sends with Redirect what mux would redirect to an absolute path: a path that
// is not clean, and one of mux's subtrees without its last slash.
func RelativeRedirects(mux *http.ServeMux, subtrees ...string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requested := r.URL.EscapedPath()
		clean := path.Clean(cmp.Or(requested, "/"))
		isSubtree := slices.ContainsFunc(subtrees, func(s string) bool { return clean == strings.TrimSuffix(s, "/") })
		lostSlash := clean != "/" && strings.HasSuffix(requested, "/")
		if isSubtree || lostSlash {
			clean += "/"
		}
		if clean != requested {
			Redirect(w, r, clean, http.StatusTemporaryRedirect)
			return
		}
		mux.ServeHTTP(w, r)
	})
}
