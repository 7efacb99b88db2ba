package natsws

import (
	"slices"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// linesFrame wraps protocol lines in one binary frame, as NATS clients expect.
func linesFrame(lines []byte) []byte {
	return appendFrame(make([]byte, 0, len(lines)+maxFrameHeaderBytes), ws.OpBinary, lines)
}

// appendMessageFrame wraps a message in one frame.
func appendMessageFrame(dst []byte, m natsproto.Msg) []byte {
	length := natsproto.MsgBytes(m)
	dst = appendFrameHeader(slices.Grow(dst, length+maxFrameHeaderBytes), ws.OpBinary, length)
	return natsproto.AppendMsg(dst, m)
}

// appendFrame appends a server's WebSocket frame (RFC 6455, section 5.2):
// final, not masked.
func appendFrame(dst []byte, op ws.OpCode, payload []byte) []byte {
	dst = appendFrameHeader(dst, op, len(payload))
	return append(dst, payload...)
}

// maxFrameHeaderBytes is the longest header of a frame that is not masked.
const maxFrameHeaderBytes = 10

func appendFrameHeader(dst []byte, op ws.OpCode, length int) []byte {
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
