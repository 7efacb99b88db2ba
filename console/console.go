// Package console embeds the operator's console, which Vite builds into dist. Package app
// mounts it on the admin listener. The console is a client of the admin HTTP API and has no
// rights of its own, so its files are served without authentication.
//
// dist is committed, so that `go install` includes the console; `make page` rebuilds it.
package console

import (
	"bytes"
	"embed"
	"io/fs"
	"net/http"
	"strings"
	"sync"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// Prefix is the URL path below which the console is served.
const Prefix = "/console"

// contentSecurityPolicy allows the console's own files and requests to its own origin. Trusted
// Types without a policy make the browser reject every attempt to parse a string as markup.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; " +
	"img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
	"require-trusted-types-for 'script'; trusted-types 'none'"

//go:embed dist
var dist embed.FS

// site is compressed on first use, which keeps that work out of the server's start.
var site = sync.OnceValue(func() httpapi.StaticSite {
	s := httpapi.StaticSite{}
	files, err := fs.Sub(dist, "dist")
	if err == nil {
		err = s.AddAll(files)
	}
	if err != nil { // An embedded directory is always readable.
		panic(err)
	}
	return s
})

// maxViewDepth is more directories than the path of any view has below Prefix.
const maxViewDepth = 8

// views holds index.html for each depth below Prefix. Its links are relative, because a proxy may
// serve the listener under a path that the server does not know.
var views = sync.OnceValue(func() (byDepth [maxViewDepth]httpapi.StaticSite) {
	index, err := dist.ReadFile("dist/index.html")
	if err != nil { // It is embedded.
		panic(err)
	}
	for depth := range byDepth {
		byDepth[depth] = httpapi.StaticSite{}
		byDepth[depth].Add("index.html", bytes.ReplaceAll(index, []byte(`="./`), []byte(`="./`+strings.Repeat("../", depth))))
	}
	return byDepth
})

// Handles reports whether Serve handles the URL path.
func Handles(path string) bool {
	return path == "/" || path == Prefix || strings.HasPrefix(path, Prefix+"/")
}

// Serve serves the console's files below Prefix. Any other path there is a view, and gets
// index.html. The root and Prefix itself redirect to the console.
func Serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Frame-Options", "DENY")
	name, hasPrefix := strings.CutPrefix(r.URL.Path, Prefix)
	files := site()
	depth := max(0, httpapi.Depth(r)-1)
	if !hasPrefix || name == "" || depth >= maxViewDepth {
		httpapi.Redirect(w, r, Prefix+"/", http.StatusFound)
		return
	}
	if _, isFile := files[name]; !isFile && !strings.HasPrefix(name, "/assets/") {
		files = views()[depth]
		name = "/"
	}
	files.Serve(w, r, name, contentSecurityPolicy, "not found; the console is at "+Prefix+"/")
}
