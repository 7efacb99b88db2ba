// Package wstest reads the WebSocket frames that the server sends, in tests.
package wstest

import (
	"fmt"
	"io"

	"github.com/gobwas/ws"
)

// maxPayloadBytes is larger than any frame that a test expects.
const maxPayloadBytes = 16 << 20

// ReadFrame reads one whole frame.
func ReadFrame(r io.Reader) (ws.Frame, error) {
	h, err := ws.ReadHeader(r)
	if err != nil {
		return ws.Frame{}, err
	}
	if h.Length > maxPayloadBytes {
		return ws.Frame{}, fmt.Errorf("frame has %d bytes: at most %d are expected", h.Length, maxPayloadBytes)
	}
	f := ws.Frame{Header: h, Payload: make([]byte, h.Length)}
	_, err = io.ReadFull(r, f.Payload)
	return f, err
}
