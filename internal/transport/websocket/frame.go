package websocket

import "github.com/gobwas/ws"

// AppendFrame appends a server's WebSocket frame (RFC 6455, section 5.2):
// final, not masked.
func AppendFrame(dst []byte, op ws.OpCode, payload []byte) []byte {
	dst = AppendHeader(dst, op, len(payload))
	return append(dst, payload...)
}

// MaxHeaderBytes is the maximum header size of an unmasked frame.
const MaxHeaderBytes = 10

// AppendHeader appends the header of a final, unmasked frame with the given payload length.
func AppendHeader(dst []byte, op ws.OpCode, length int) []byte {
	dst = append(dst, 0x80|byte(op))
	switch {
	case length < 126:
		return append(dst, byte(length))
	case length <= 0xffff:
		return append(dst, 126, byte(length>>8), byte(length))
	}
	n := uint64(length)
	return append(dst, 127, byte(n>>56), byte(n>>48), byte(n>>40), byte(n>>32), byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
}

// AppendClose appends a close frame. The reason must be at most 123 bytes.
func AppendClose(dst []byte, code ws.StatusCode, reason string) []byte {
	return AppendFrame(dst, ws.OpClose, ws.NewCloseFrameBody(code, reason))
}
