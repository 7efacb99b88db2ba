package sendqueue

import (
	"bytes"
	"net"
	"sync"
)

// Cipher is a connection on which everything is encrypted before it is sent, in the
// order in which it is: one that is TLS.
type Cipher interface {
	// Encrypt appends to dst what is to be sent for the plain bytes. It must not wait.
	Encrypt(dst, plain []byte) ([]byte, error)
	// Carrier is where that is sent.
	RawConn() net.Conn
}

// What waits is not encrypted yet: many queues share the bytes of one message, and
// each would have its own.
const (
	maxWriteBytes = 64 << 10 // of one write of the queue
	scratchBytes  = 4 << 10  // of most messages
)

var scratch = sync.Pool{New: func() any {
	b := make([]byte, 0, scratchBytes)
	return &b
}}

// giveScratch gives back what scratch has grown to, unless that is much.
func putScratch(b *[]byte, grown []byte) {
	if cap(grown) <= maxWriteBytes {
		*b = grown[:0]
		scratch.Put(b)
	}
}

// encryptDirectLocked encrypts, gives the kernel what it takes at once and returns the
// rest; mu is held.
func (o *Outbox) encryptDirectLocked(plain []byte) (rest []byte) {
	b := scratch.Get().(*[]byte)
	sealed, err := o.cipher.Encrypt((*b)[:0], plain)
	defer putScratch(b, sealed)
	if err != nil {
		o.closed = true
		o.finishLocked()
		_ = o.conn.Close() // the reader wakes up and ends the socket
		return nil
	}
	return bytes.Clone(o.sendLocked(sealed))
}

// write writes the queue: what is encrypted already, and the batch.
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
