package presence

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// The headers of the checksum protocol. Both values are decimal.
const (
	// headerChecksum is the sum of the checksums of the sender's entries, modulo 2^64.
	headerChecksum = "Presence-Checksum"
	// headerResync requests a snapshot from the node with this incarnation.
	headerResync = "Presence-Resync"
)

// checksumOf returns the checksum of one entry, which is 0 without connections. It is part of
// the protocol.
func checksumOf(k key, v value) uint64 {
	if v.connections == 0 {
		return 0
	}
	b := make([]byte, 0, 256)
	b = binary.BigEndian.AppendUint64(b, uint64(v.connections))
	b = binary.BigEndian.AppendUint64(b, uint64(v.since))
	b = append(append(append(b, k.conversation...), 0), k.user...)
	sum := sha256.Sum256(b)
	return binary.BigEndian.Uint64(sum[:])
}

// header returns the headers to publish with the message.
func (m message) header() nats.Header {
	h := nats.Header{headerChecksum: {strconv.FormatUint(m.checksum, 10)}}
	if m.resync != 0 {
		h.Set(headerResync, strconv.FormatUint(m.resync, 10))
	}
	return h
}

// parseHeader sets the fields that travel in headers.
func (m *message) parseHeader(h nats.Header) (err error) {
	if m.checksum, err = parseNumber(h, headerChecksum); err != nil {
		return err
	}
	m.resync, err = parseNumber(h, headerResync)
	return err
}

// parseNumber returns 0 for a missing header.
func parseNumber(h nats.Header, name string) (n uint64, err error) {
	text := h.Get(name)
	if text == "" {
		return 0, nil
	}
	if n, err = strconv.ParseUint(text, 10, 64); err != nil {
		return 0, fmt.Errorf("presence: header %s is %s, not a number", name, status.Quote(text))
	}
	return n, nil
}
