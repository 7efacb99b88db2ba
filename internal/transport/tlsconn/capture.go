package tlsconn

import (
	"bytes"
	"errors"
	"net"
	"sync"
)

// maxPendingBytes limits the records that crypto/tls may generate itself between two sends. A
// key update reply takes about 30 bytes, and browsers request none.
const maxPendingBytes = 4 << 10

var errTooManyKeyUpdates = errors.New("tlsconn: peer keeps requesting key updates without reading")

// captureConn is the connection underneath a tls.Conn. After TakeOver, it captures writes in
// memory instead of sending them, so they never block.
type captureConn struct {
	net.Conn

	mu         sync.Mutex // guards the fields below; never held during a call
	capturing  bool
	pending    []byte // records written outside Encrypt
	dst        []byte // output buffer during Encrypt
	encrypting bool
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (w *captureConn) NetConn() net.Conn { return w.Conn }

func (w *captureConn) startCapture() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.capturing = true
}

// Write implements net.Conn.
func (w *captureConn) Write(b []byte) (int, error) {
	w.mu.Lock()
	switch {
	case !w.capturing:
		w.mu.Unlock()
		return w.Conn.Write(b)
	case w.encrypting:
		w.dst = append(w.dst, b...)
	case len(w.pending)+len(b) > maxPendingBytes:
		w.mu.Unlock()
		return 0, errTooManyKeyUpdates
	default:
		w.pending = append(w.pending, b...)
	}
	w.mu.Unlock()
	return len(b), nil
}

// beginEncrypt appends the pending records to dst, and directs subsequent writes there.
func (w *captureConn) beginEncrypt(dst []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dst, w.pending, w.encrypting = append(dst, w.pending...), nil, true
}

// endEncrypt returns the buffer that was filled since beginEncrypt.
func (w *captureConn) endEncrypt() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.dst
	w.dst, w.encrypting = nil, false
	return b
}

// restorePending puts b back in front of the pending records.
func (w *captureConn) restorePending(b []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending = append(bytes.Clone(b), w.pending...)
}

// takePending returns and clears the pending records.
func (w *captureConn) takePending() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	pending := w.pending
	w.pending = nil
	return pending
}
