package natsproto

import (
	"bytes"
	"strconv"
)

// ServerOp is the first line of an operation that a server sends. Its slices alias the input.
type ServerOp struct {
	// Bytes is the size of the whole operation, including a payload that has not arrived yet.
	Bytes int
	// Subject is nil for everything but a well-formed MSG or HMSG.
	Subject, SID, Reply []byte

	lineBytes, headerBytes int
}

// ParseServerOp parses the line at the start of data. It returns false if the line is
// incomplete.
func ParseServerOp(data []byte) (ServerOp, bool) {
	line, rest, ok := cutLine(data)
	if !ok {
		return ServerOp{}, false
	}
	op := ServerOp{Bytes: len(data) - len(rest)}
	sizes := 1
	if len(line) > 0 && line[0] == 'H' {
		line = line[1:]
		sizes = 2
	}
	args, ok := bytes.CutPrefix(line, []byte("MSG "))
	if !ok {
		return op, true
	}
	var split [6][]byte
	fields := splitFields(args, split[:0])
	names := len(fields) - sizes
	if names != 2 && names != 3 {
		return op, true
	}
	headerBytes := 0
	total := parseSize(fields[len(fields)-1])
	if sizes == 2 {
		headerBytes = parseSize(fields[names])
	}
	if headerBytes < 0 || total < headerBytes {
		return op, true
	}
	op.Subject = fields[0]
	op.SID = fields[1]
	if names == 3 {
		op.Reply = fields[2]
	}
	op.lineBytes = op.Bytes
	op.headerBytes = headerBytes
	op.Bytes += total + len("\r\n")
	return op, true
}

// Body returns the header block and the payload of a message. data is what ParseServerOp was
// given, and must hold op.Bytes bytes.
func (op *ServerOp) Body(data []byte) (header, payload []byte) {
	split := op.lineBytes + op.headerBytes
	end := op.Bytes - len("\r\n")
	return data[op.lineBytes:split:split], data[split:end:end]
}

// AppendPub appends PUB, or HPUB if there are headers. reply may be empty.
func AppendPub(dst []byte, subject, reply string, h Header, payload []byte) []byte {
	if len(h) > 0 {
		dst = append(dst, 'H')
	}
	dst = append(append(append(dst, "PUB "...), subject...), ' ')
	if reply != "" {
		dst = append(append(dst, reply...), ' ')
	}
	if len(h) > 0 {
		dst = append(strconv.AppendInt(dst, int64(h.BlockBytes()), 10), ' ')
	}
	dst = append(strconv.AppendInt(dst, int64(h.BlockBytes()+len(payload)), 10), "\r\n"...)
	return append(append(h.AppendBlock(dst), payload...), "\r\n"...)
}
