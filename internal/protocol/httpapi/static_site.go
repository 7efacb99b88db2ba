package httpapi

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"
)

// file is a site file, ready to send.
type file struct {
	body        []byte
	gzipped     func() []byte // compresses on first use; returns nil if that saves nothing
	contentType string
	etag        string // weak: both encodings share it
	caching     string // the Cache-Control header
	public      bool   // pages of any origin may load it
}

// StaticSite serves a site that Vite has built, from memory, with compression,
// cache headers and security headers. Packages web and console embed such sites.
//
// Its keys are URL paths. It is safe for concurrent use once it is filled.
type StaticSite map[string]file

// Add adds one file. A file named index.html is served at the path of its directory, and
// another page without its extension.
func (s StaticSite) Add(name string, body []byte) {
	s["/"+strings.TrimSuffix(strings.TrimSuffix(name, "index.html"), ".html")] = newFile(name, body)
}

// AddAll adds every file that is not hidden.
func (s StaticSite) AddAll(files fs.FS) error {
	return fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasPrefix(path.Base(name), ".") {
			return err
		}
		body, err := fs.ReadFile(files, name)
		if err == nil {
			s.Add(name, body)
		}
		return err
	})
}

// Publish lets pages of any origin load the file at urlPath, if the site has it.
func (s StaticSite) Publish(urlPath string) {
	if f, ok := s[urlPath]; ok {
		f.public = true
		s[urlPath] = f
	}
}

// SetCaching replaces the Cache-Control header of the file at urlPath, if the site has it.
func (s StaticSite) SetCaching(urlPath, cacheControl string) {
	if f, ok := s[urlPath]; ok {
		f.caching = cacheControl
		s[urlPath] = f
	}
}

// Serve replies to a GET or HEAD request with the file at urlPath, or with 404 and the text
// notFound. Files that were built into /assets/ have a hash in their name and are cached for a year; all
// others are by default revalidated each time. The policy is the Content-Security-Policy.
func (s StaticSite) Serve(w http.ResponseWriter, r *http.Request, urlPath, policy, notFound string) {
	setSecurityHeaders(w.Header(), policy)
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		MethodNotAllowed(w, r, http.MethodGet, http.MethodHead)
		return
	}
	f, ok := s[urlPath]
	if !ok {
		NotFound(notFound).ServeHTTP(w, r)
		return
	}
	if f.public {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		w.Header().Set("Cross-Origin-Resource-Policy", "cross-origin")
	}
	w.Header().Set("Content-Type", f.contentType)
	w.Header().Set("ETag", f.etag)
	w.Header().Set("Cache-Control", f.caching)
	w.Header().Set("Vary", "Accept-Encoding")
	body := f.body
	if acceptsGzip(r) && f.gzipped() != nil {
		w.Header().Set("Content-Encoding", "gzip")
		body = f.gzipped()
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

func newFile(name string, body []byte) file {
	sum := sha256.Sum256(body)
	return file{
		body:        body,
		gzipped:     sync.OnceValue(func() []byte { return compress(body) }),
		contentType: contentType(name),
		etag:        `W/"` + hex.EncodeToString(sum[:8]) + `"`,
		caching:     cachingOf(name),
	}
}

// compress returns the gzipped body, or nil if that is not smaller.
func compress(body []byte) []byte {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // fails only for an invalid level
	_, _ = w.Write(body)                                  // writing to a buffer cannot fail
	_ = w.Close()
	if b.Len() >= len(body) {
		return nil
	}
	return b.Bytes()
}

// contentType returns a file's media type. The site's own types are fixed, so that they do not
// depend on the system's MIME table.
func contentType(name string) string {
	switch ext := path.Ext(name); ext {
	case ".html":
		return "text/html; charset=utf-8"
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	default:
		if known := mime.TypeByExtension(ext); known != "" {
			return known
		}
		return "application/octet-stream"
	}
}

// acceptsGzip reports whether Accept-Encoding (RFC 9110, section 12.5.3) lists gzip with a
// nonzero weight. Range requests get the uncompressed file, because the range refers to its
// bytes.
func acceptsGzip(r *http.Request) bool {
	if r.Header.Get("Range") != "" {
		return false
	}
	for coding := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		name, weight, _ := strings.Cut(strings.TrimSpace(coding), ";")
		if strings.TrimSpace(name) == "gzip" {
			return strings.TrimRight(strings.TrimSpace(weight), ".0") != "q="
		}
	}
	return false
}

func cachingOf(name string) string {
	if strings.HasPrefix(name, "assets/") {
		return "public, max-age=31536000, immutable"
	}
	return "no-cache"
}

func setSecurityHeaders(h http.Header, policy string) {
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
}
