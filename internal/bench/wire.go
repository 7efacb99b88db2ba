package bench

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// WebSocket opcodes (RFC 6455, section 5.2).
const (
	opText   = 1
	opBinary = 2
	opClose  = 8
	opPing   = 9
	opPong   = 10
)

// parser consumes the bytes read from one socket, in chunks of any size.
type parser func(chunk []byte) error

// frameSender writes a WebSocket frame to the server.
type frameSender interface {
	send(op byte, payload []byte) error
}

// natsHandler receives the operations of the NATS protocol.
type natsHandler interface {
	frameSender
	// message receives the MSG or HMSG line, and the headers and payload that follow it.
	message(line, body []byte) error
	pong()
}

// frameParser passes the body of each data frame to handle. It replies to pings, and returns an
// error for a close frame. cache is nil without compression.
func frameParser(conn frameSender, cache inflater, handle func(body []byte) error) parser {
	var partial []byte // the start of an incomplete frame
	return func(b []byte) (err error) {
		if len(partial) > 0 {
			partial = append(partial, b...)
			b = partial
		}
		for err == nil {
			op, body, size := parseFrame(b)
			switch {
			case size == 0:
				partial = append(partial[:0], b...)
				return nil
			case op == opClose:
				return fmt.Errorf("the server closed the socket: %q", body)
			case op == opPing:
				err = conn.send(opPong, body)
			case cache != nil && b[0]&0x40 != 0: // RSV1 marks a compressed message
				if body, err = cache.inflate(body); err == nil {
					err = handle(body)
				}
			default:
				err = handle(body)
			}
			b = b[size:]
		}
		return err
	}
}

// natsParser parses NATS over WebSocket. Each frame must hold complete operations.
func natsParser(h natsHandler, cache inflater) parser {
	return frameParser(h, cache, func(body []byte) error { return parseOperations(body, h) })
}

// lineParser passes each line of each message to handle.
func lineParser(conn frameSender, handle func(line []byte) error) parser {
	return frameParser(conn, nil, func(body []byte) error {
		for line := range bytes.SplitSeq(body, []byte("\n")) {
			if err := handle(line); err != nil {
				return err
			}
		}
		return nil
	})
}

// upgradeRequest returns a WebSocket handshake (RFC 6455, section 4.1). Each line of headers
// ends with CRLF.
func upgradeRequest(host, path, headers string) string {
	return "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n" + headers + "\r\n"
}

// parseFrame returns the first frame in b, which must be unmasked, and its size. The size is 0
// if the frame is incomplete.
func parseFrame(b []byte) (op byte, body []byte, size int) {
	if len(b) < 2 {
		return 0, nil, 0
	}
	start := 2
	length := int(b[1] & 0x7f)
	switch length {
	case 126:
		start = 4
		if len(b) < start {
			return 0, nil, 0
		}
		length = int(binary.BigEndian.Uint16(b[2:]))
	case 127:
		start = 10
		if len(b) < start {
			return 0, nil, 0
		}
		length = int(binary.BigEndian.Uint64(b[2:]))
	}
	if len(b)-start < length {
		return 0, nil, 0
	}
	return b[0] & 15, b[start : start+length], start + length
}

// appendMasked appends a client frame of less than 64 KiB. Its mask is zero, which leaves the
// payload unchanged.
func appendMasked(dst []byte, op byte, payload []byte) []byte {
	dst = append(dst, 0x80|op)
	if len(payload) < 126 {
		dst = append(dst, 0x80|byte(len(payload)))
	} else {
		dst = append(dst, 0x80|126, byte(len(payload)>>8), byte(len(payload)))
	}
	dst = append(dst, 0, 0, 0, 0)
	return append(dst, payload...)
}

var lineEnd = []byte("\r\n")

func parseOperations(b []byte, h natsHandler) error {
	for len(b) > 0 {
		end := bytes.Index(b, lineEnd)
		if end < 0 {
			return fmt.Errorf("incomplete operation in a frame: %q", b)
		}
		line := b[:end]
		b = b[end+len(lineEnd):]
		var err error
		switch {
		case bytes.HasPrefix(line, []byte("HMSG ")), bytes.HasPrefix(line, []byte("MSG ")):
			var size int
			if size, err = parseSize(line); err == nil && len(b) < size+len(lineEnd) {
				err = errors.New("incomplete message in a frame")
			}
			if err == nil {
				err = h.message(line, b[:size])
				b = b[size+len(lineEnd):]
			}
		case bytes.HasPrefix(line, []byte("PING")):
			err = h.send(opBinary, []byte("PONG\r\n"))
		case bytes.HasPrefix(line, []byte("PONG")):
			h.pong()
		case bytes.HasPrefix(line, []byte("-ERR")):
			err = fmt.Errorf("server error: %s", line)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func parseSize(line []byte) (int, error) {
	n := parseDigits(line[bytes.LastIndexByte(line, ' ')+1:])
	if n < 0 {
		return 0, fmt.Errorf("no size in %q", line)
	}
	return int(n), nil
}
