// Package httpbody disposes of the body of a rejected HTTP request.
package httpbody

import (
	"io"
	"net/http"
	"time"
)

// Discard flushes the reply and reads on while the body keeps arriving within pause, for about
// total at most. Many clients read a response only after they have sent everything, and closing
// with unread input would reset the connection. The reply must be full duplex, have a
// Content-Length and close the connection.
func Discard(w http.ResponseWriter, body io.Reader, pause, total time.Duration) {
	control := http.NewResponseController(w)
	for end, err := time.Now().Add(total), control.Flush(); err == nil && time.Now().Before(end); {
		_ = control.SetReadDeadline(time.Now().Add(pause))
		_, err = io.CopyN(io.Discard, body, 64<<10)
	}
	_ = control.SetReadDeadline(time.Unix(1, 0)) // net/http would read on too
}
