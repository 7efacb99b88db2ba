package web

import (
	"io/fs"
	"net/http"
)

// NewHandler serves the given page instead of the embedded one. nil simulates a missing page.
func NewHandler(page fs.FS) http.Handler { return newHandler(page) }
