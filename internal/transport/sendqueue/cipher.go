package sendqueue

import (
	"bytes"
	"net"
	"sync"
)

// Cipher is a TLS connection that separates encrypting from sending. Data must be sent in the
// order in which it was encrypted.
type Cipher interface {
	// Encrypt appends the ciphertext of plain to dst. It must not block.
	Encrypt(dst, plain []byte) ([]byte, error)
	// RawConn returns the connection to write the ciphertext to.
	RawConn() net.Conn
}

// Queued data is encrypted only when it is written, so that many queues can share the bytes of
// one message.
const (
	maxWriteBytes = 64 << 10 // size at which encrypted data is flushed
	scratchBytes  = 4 << 10  // fits most messages
)

var scratch = sync.Pool{New: func() any {
	b := make([]byte, 0, scratchBytes)
	return &b
}}

// putScratch returns a buffer to the pool, unless it has grown too large.
func putScratch(b *[]byte, grown []byte) {
	if cap(grown) <= maxWriteBytes {
		*b = grown[:0]
		scratch.Put(b)
	}
}

// encryptDirectLocked encrypts plain, writes as much as possible without blocking, and returns
// the remaining ciphertext. mu must be held.
func (o *Outbox) encryptDirectLocked(plain []byte) (rest []byte) {
	b := scratch.Get().(*[]byte)
	sealed, err := o.cipher.Encrypt((*b)[:0], plain)
	defer putScratch(b, sealed)
	if err != nil {
		o.closed = true
		o.finishLocked()
		_ = o.conn.Close() // wakes the reader, which ends the session
		return nil
	}
	return bytes.Clone(o.sendLocked(sealed))
}

// write writes the leftover ciphertext followed by the batch.
func (o *Outbox) write(ciphertext []byte, batch net.Buffers) error {
	if o.cipher == nil {
		_, err := batch.WriteTo(o.conn)
		return err
	}
	b := scratch.Get().(*[]byte)
	out := append((*b)[:0], ciphertext...)
	defer func() { putScratch(b, out) }()
	for _, plain := range batch {
		var err error
		if out, err = o.cipher.Encrypt(out, plain); err != nil {
			return err
		}
		if len(out) < maxWriteBytes {
			continue
		}
		if _, err := o.conn.Write(out); err != nil {
			return err
		}
		out = out[:0]
	}
	_, err := o.conn.Write(out)
	return err
}
