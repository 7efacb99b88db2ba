package natsws

import (
	"slices"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/transport/websocket"
)

// linesFrame wraps protocol lines in one binary frame, as NATS clients expect.
func linesFrame(lines []byte) []byte {
	return websocket.AppendFrame(make([]byte, 0, len(lines)+websocket.MaxHeaderBytes), ws.OpBinary, lines)
}

// appendMessageFrame wraps a message in one frame.
func appendMessageFrame(dst []byte, m natsproto.Msg) []byte {
	length := natsproto.MsgBytes(m)
	dst = websocket.AppendHeader(slices.Grow(dst, length+websocket.MaxHeaderBytes), ws.OpBinary, length)
	return natsproto.AppendMsg(dst, m)
}

// appendSharedFrame appends out, the encoding of m for one sid, compressed if the variant
// allows it. Only the control line contains the sid, so the rest is compressed once for all
// sockets.
func appendSharedFrame(dst []byte, m *fanout.Message, out natsproto.Msg, variant uint8) []byte {
	if variant&variantDeflate == 0 {
		return appendMessageFrame(dst, out)
	}
	body := m.Encoded("", variantBody|variant&variantHeaders, encodeBody)
	if len(body) == 0 {
		return appendMessageFrame(dst, out)
	}
	var line [128]byte
	return websocket.AppendDeflatedFrame(dst, ws.OpBinary, natsproto.AppendMsgLine(line[:0], out), body)
}

// encodeBody compresses the part of a message that follows its control line.
func encodeBody(dst []byte, m *fanout.Message, _ string, variant uint8) []byte {
	var header []byte
	if variant&variantHeaders != 0 {
		header = appendDeliveredHeader(nil, m.Header)
	}
	return websocket.AppendDeflated(dst, header, m.Data, []byte("\r\n"))
}

// replyPieceBytes is the size of the WebSocket messages for a client that has asked for split
// replies. A script sees only whole messages, so on a slow link a long one looks like silence.
const replyPieceBytes = 16 << 10

// unsharedFrame returns the frames for a message that only this socket gets.
func (s *Socket) unsharedFrame(m natsproto.Msg) []byte {
	if s.splitsReplies && len(m.Payload) > replyPieceBytes {
		whole := natsproto.AppendMsg(make([]byte, 0, natsproto.MsgBytes(m)), m)
		frames := make([]byte, 0, len(whole)+(len(whole)/replyPieceBytes+1)*websocket.MaxHeaderBytes)
		for piece := range slices.Chunk(whole, replyPieceBytes) {
			frames = s.ws.AppendMessage(frames, ws.OpBinary, piece)
		}
		return frames
	}
	if !s.ws.IsCompressed() {
		return appendMessageFrame(nil, m)
	}
	return s.ws.AppendMessage(nil, ws.OpBinary, natsproto.AppendMsg(make([]byte, 0, natsproto.MsgBytes(m)), m))
}
