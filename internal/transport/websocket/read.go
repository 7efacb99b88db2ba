package websocket

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// ReadAll reads and handles frames until the connection ends, and returns the reason.
//
// It waits for the next frame here, outside readFrame, to keep idle stacks small. The runtime
// shrinks a stack only while less than a quarter of it is in use, so waiting inside readFrame's
// large stack frames would keep 16 KiB instead of 4. TestIdleSocketStackIsSmall checks this.
func (c *Conn) ReadAll() error {
	c.started = time.Now()
	for {
		if err := c.awaitFrame(); err != nil {
			return err
		}
		if err := c.readFrame(); err != nil {
			return err
		}
	}
}

// awaitFrame blocks until the first bytes of a frame arrive.
func (c *Conn) awaitFrame() error {
	_, err := c.peek(2)
	return err
}

// readFrame reads and handles one frame. A data frame is handled in chunks as they arrive.
func (c *Conn) readFrame() error {
	h, err := c.readFrameHeader()
	if err != nil {
		return err
	}
	if h.OpCode.IsControl() {
		return c.handleControlFrame(h)
	}
	if (h.OpCode == ws.OpContinuation) != c.fragmented {
		return clienterr.End(clienterr.CloseInvalidFrame("new message inside a fragmented message"))
	}
	if !c.fragmented {
		c.isText = h.OpCode == ws.OpText
		if h.Rsv1() {
			c.compressed = &compressedMessage{}
		}
	}
	if maxBytes := c.maxCompressedBytes(); c.compressed != nil && h.Length > int64(maxBytes-len(c.compressed.data)) {
		return clienterr.End(clienterr.CloseFrameTooLong(int64(maxBytes)))
	}
	c.fragmented = !h.Fin
	c.hasOperation = false
	for pos := int64(0); pos < h.Length; {
		if _, err := c.peek(1); err != nil {
			return err
		}
		chunk, err := c.in.Peek(int(min(int64(c.in.Buffered()), h.Length-pos)))
		if err != nil {
			return err
		}
		ws.Cipher(chunk, h.Mask, int(pos&3))
		if c.compressed != nil {
			c.compressed.data = append(c.compressed.data, chunk...)
		} else if err := c.feed(chunk); err != nil {
			return err
		}
		if _, err := c.in.Discard(len(chunk)); err != nil {
			return err
		}
		pos += int64(len(chunk))
	}
	if h.Fin {
		if err := c.endMessage(); err != nil {
			return err
		}
	}
	if !c.hasOperation {
		return c.countEmptyFrame()
	}
	return nil
}

func (c *Conn) endMessage() error {
	if c.compressed != nil {
		if err := c.feedCompressed(); err != nil {
			return err
		}
	}
	if c.text.missing > 0 {
		return clienterr.End(clienterr.CloseNotUTF8())
	}
	return c.handler.MessageEnd(c.isText)
}

// feed passes a chunk of a message to the handler. Text before an invalid UTF-8 byte is still
// passed on, so that the result does not depend on how the input was split.
func (c *Conn) feed(chunk []byte) error {
	valid := len(chunk)
	if c.isText {
		valid = c.text.validPrefix(chunk)
	}
	if err := c.handler.MessagePart(chunk[:valid]); err != nil {
		return err
	}
	if valid < len(chunk) {
		return clienterr.End(clienterr.CloseNotUTF8())
	}
	return nil
}

// countEmptyFrame rate-limits a frame that carries no operation. It also applies before login.
func (c *Conn) countEmptyFrame() error {
	v := c.emptyFrames.Take(time.Now(), c.opts.Frames)
	switch {
	case v.Refused():
		return clienterr.End(clienterr.CloseOverLimit(v))
	case v.Hit():
		c.session.RecordLimitHit(v, "", "")
	}
	return nil
}

// readFrameHeader reads and validates a frame header (RFC 6455, section 5.2). It consumes input
// only once the header is complete, so that a timeout loses nothing.
func (c *Conn) readFrameHeader() (ws.Header, error) {
	b, err := c.peek(2)
	if err != nil {
		return ws.Header{}, err
	}
	h := ws.Header{Fin: b[0]&0x80 != 0, Rsv: b[0] >> 4 & 7, OpCode: ws.OpCode(b[0] & 15), Masked: b[1]&0x80 != 0}
	size := 2
	switch n := b[1] & 0x7f; n {
	case 126:
		size += 2
	case 127:
		size += 8
	default:
		h.Length = int64(n)
	}
	switch {
	case h.Rsv2(), h.Rsv3(), h.Rsv1() && !c.deflates:
		return h, clienterr.End(clienterr.CloseInvalidFrame("frame uses an extension that was not negotiated"))
	case h.Rsv1() && (h.OpCode.IsControl() || h.OpCode == ws.OpContinuation):
		return h, clienterr.End(clienterr.CloseInvalidFrame("only the first frame of a data message may set RSV1"))
	case !h.Masked:
		return h, clienterr.End(clienterr.CloseInvalidFrame("frame is not masked"))
	case h.OpCode.IsReserved():
		return h, clienterr.End(clienterr.CloseInvalidFrame(fmt.Sprintf("unknown opcode %d", h.OpCode)))
	case h.OpCode.IsControl() && (size > 2 || !h.Fin):
		return h, clienterr.End(clienterr.CloseInvalidFrame("control frame is too long or fragmented"))
	}
	if b, err = c.peek(size + 4); err != nil {
		return h, err
	}
	switch size {
	case 4:
		h.Length = int64(binary.BigEndian.Uint16(b[2:]))
	case 10:
		n := binary.BigEndian.Uint64(b[2:])
		if n>>63 != 0 {
			return h, clienterr.End(clienterr.CloseInvalidFrame("frame length has the highest bit set"))
		}
		h.Length = int64(n)
	}
	if maxBytes := c.opts.MaxFrameBytes; h.Length > maxBytes {
		return h, clienterr.End(clienterr.CloseFrameTooLong(maxBytes))
	}
	copy(h.Mask[:], b[size:])
	_, err = c.in.Discard(size + 4)
	return h, err
}

func (c *Conn) handleControlFrame(h ws.Header) error {
	body, err := c.peek(int(h.Length))
	if err != nil {
		return err
	}
	ws.Cipher(body, h.Mask, 0)
	if h.OpCode != ws.OpPong || !c.takeRequestedPong(body) {
		if err := c.countEmptyFrame(); err != nil {
			return err
		}
	}
	switch h.OpCode {
	case ws.OpPing:
		c.session.Outbox().Put(AppendFrame(nil, ws.OpPong, body))
	case ws.OpPong:
		if !c.pingedAt.IsZero() {
			c.session.RecordRTT(time.Since(c.pingedAt))
			c.pingedAt = time.Time{}
		}
	case ws.OpClose:
		if c.control != nil {
			_, reason := ws.ParseCloseFrameData(body)
			c.control.CloseReceived(reason)
		}
		return clienterr.End(checkClose(body))
	}
	_, err = c.in.Discard(len(body))
	return err
}

// takeRequestedPong reports whether a pong answers a probe or a ping of the ControlHandler.
func (c *Conn) takeRequestedPong(payload []byte) bool {
	if c.control != nil && c.control.Pong(payload) {
		return true
	}
	return c.session.Outbox().ProbeAnswered()
}

// peek returns the next n bytes without consuming them. It pings a silent client, and fails if
// the client stays silent.
func (c *Conn) peek(n int) ([]byte, error) {
	for {
		if c.in.Buffered() >= n {
			return c.in.Peek(n)
		}
		if err := c.session.Conn().SetReadDeadline(c.readDeadline()); err != nil {
			return nil, err
		}
		if c.session.IsClosing() && !c.awaitCloseEcho() {
			return nil, io.EOF // the deadline above may have replaced the one set by Close
		}
		before := c.in.Buffered()
		b, err := c.in.Peek(n)
		if len(b) > before {
			c.awaitingPong = false // any input shows that the client is alive
			c.session.RecordActivity()
		}
		if err == nil {
			return b, nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || c.session.IsClosing() {
			return nil, err
		}
		if len(b) > before {
			continue
		}
		if err := c.handleReadTimeout(); err != nil {
			return nil, err
		}
	}
}

// awaitCloseEcho reports whether to read on from a closing session, and sets the deadline.
func (c *Conn) awaitCloseEcho() bool {
	if c.control == nil {
		return false
	}
	if c.control.deadline.IsZero() {
		c.control.deadline = time.Now().Add(CloseEchoTimeout)
	}
	return c.session.Conn().SetReadDeadline(c.control.deadline) == nil
}

// Ping sends a ping. It is safe for concurrent use.
func (c *Conn) Ping() { c.session.Outbox().Put(AppendFrame(nil, ws.OpPing, nil)) }

// handleReadTimeout pings a silent client. It ends the connection if the client has not logged
// in or has not responded to the previous ping.
func (c *Conn) handleReadTimeout() error {
	switch {
	case !c.loggedIn:
		return clienterr.End(clienterr.CloseConnectTimeout())
	case c.awaitingPong:
		return clienterr.End(clienterr.ClosePingTimeout())
	}
	c.awaitingPong = true
	if c.pingedAt.IsZero() {
		c.pingedAt = time.Now()
	}
	c.Ping()
	return nil
}

// readDeadline returns the time until which the client may stay silent.
func (c *Conn) readDeadline() time.Time {
	switch {
	case !c.loggedIn:
		return c.started.Add(c.opts.ConnectTimeout)
	case c.awaitingPong:
		return time.Now().Add(c.opts.PongTimeout)
	}
	return pause.Deadline(time.Now(), c.opts.PingInterval)
}
