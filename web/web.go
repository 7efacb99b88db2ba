// Package web embeds the built-in page, which Vite builds into dist, and serves
// it with a Content-Security-Policy that allows only its own files. Package app
// mounts the handler; the page connects through the gateway like any client.
//
// dist is committed, so that `go install` includes the page; `make page` rebuilds it.
// If it is empty, the package still compiles and serves a
// placeholder with build instructions.
package web

import (
	"embed"
	"io/fs"
	"net/http"
	"path"
	"regexp"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

//go:embed all:dist
var dist embed.FS

// pageDir is Vite's output directory. It has no page until one is built.
const pageDir = "dist"

// scriptPath is the module with the <statuswire-run> element. Any origin may load it, because it
// holds no secret, and it must run on a page whose origin is not allowed in order to say so.
const scriptPath = "/statuswire.js"

// scriptCaching lets a page start from the browser's copy while the server restarts. max-age delays
// an upgrade, so it is short. stale-while-revalidate alone would serve only one page behind a proxy,
// because Chromium then replaces the copy with the proxy's 502.
const scriptCaching = "private, max-age=60, stale-while-revalidate=604800"

// onDemandPaths are the modules that the script loads on demand. Their names have no hash, so a page
// that was opened before an upgrade still finds them.
var onDemandPaths = []string{"/statuswire-markdown-parser.js", "/statuswire-log-bar.js", "/statuswire-log-tools.js"}

// contentSecurityPolicy allows only the page's own files and a WebSocket to its own host: no
// inline scripts or styles, frames or form targets. 'self' covers WebSockets only in newer
// browsers (CSP level 3), so the request's host is listed explicitly.
func contentSecurityPolicy(host string) string {
	sockets := ""
	if safeHostPattern.MatchString(host) {
		sockets = " ws://" + host + " wss://" + host
	}
	return "default-src 'none'; script-src 'self'; style-src 'self'; " +
		"connect-src 'self'" + sockets + "; img-src 'self' data:; base-uri 'none'; form-action 'none'; " +
		"frame-ancestors 'none'"
}

// safeHostPattern matches a host with an optional port that is safe to insert into the policy.
// The Host header could otherwise inject a directive with a semicolon.
var safeHostPattern = regexp.MustCompile(`^([A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?$`)

// fallbackPage is served under the same policy, so it has no inline style.
const fallbackPage = `<!doctype html>
<html lang="en">
<head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark"><title>Statuswire</title></head>
<body>
<h1>Statuswire is running</h1>
<p>This binary was built without the web page. Run
<code>make page</code> and <code>make build</code> in the repository and restart the server.</p>
<p>The WebSocket endpoint at this address still works with any NATS
client.</p>
</body>
</html>
`

// Built reports whether the page was built before this program was compiled.
func Built() bool {
	_, err := fs.Stat(dist, path.Join(pageDir, "index.html"))
	return err == nil
}

// Handler serves the page at /, the page of a read-only link at /share, their files, and
// /statuswire.js for other pages. Files with a hash in their name are cached
// for a year, and /statuswire.js for a minute; all others are revalidated on each request.
// It accepts only GET and HEAD, and is safe for concurrent use.
func Handler() http.Handler {
	if !Built() {
		return newHandler(nil)
	}
	page, err := fs.Sub(dist, pageDir)
	if err != nil { // pageDir is a constant and a valid path.
		panic(err)
	}
	return newHandler(page)
}

// newHandler reads the whole page into memory. If page is nil, it serves the fallback page.
func newHandler(page fs.FS) http.Handler {
	site := httpapi.StaticSite{}
	site.Add("index.html", []byte(fallbackPage))
	if page != nil {
		if err := site.AddAll(page); err != nil { // An embedded directory is always readable.
			panic(err)
		}
	}
	for _, module := range append([]string{scriptPath}, onDemandPaths...) {
		// The pages load the modules from /assets/, because a proxy may pass only /share and /assets/.
		// There they are always revalidated, because they must match the pages.
		if file, ok := site[module]; ok {
			site["/assets"+module] = file
		}
		site.Publish(module)
	}
	site.SetCaching(scriptPath, scriptCaching)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		site.Serve(w, r, r.URL.Path, contentSecurityPolicy(r.Host), "not found; the page is at /")
	})
}
