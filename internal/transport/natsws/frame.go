package natsws

import (
	"slices"

	"github.com/gobwas/ws"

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
