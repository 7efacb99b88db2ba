package tlsconn

import (
	"bytes"
	"errors"
	"net"
	"sync"
)

// maxKeptBytes bounds what crypto/tls may write by itself before anything else is
// sent. An answer to a new key takes some thirty bytes; a browser asks for none.
const maxPendingBytes = 4 << 10

var errTooManyKeyUpdates = errors.New("tlsconn: peer keeps requesting key updates without reading")

// wire is what a tls.Conn takes for the network. It never waits once the connection
// is taken over.
type captureConn struct {
	net.Conn

	mu         sync.Mutex // guards what follows; nothing is called while it is held
	capturing  bool
	pending    []byte // what nobody has asked for
	dst        []byte // where it goes while Encrypt is at work
	encrypting bool   // Encrypt is at work
}

// NetConn is the connection below, as tls.Conn has it.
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

// appendTo has what is written be appended to dst, behind what was kept.
func (w *captureConn) beginEncrypt(dst []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dst, w.pending, w.encrypting = append(dst, w.pending...), nil, true
}

// appended ends appendTo.
func (w *captureConn) endEncrypt() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.dst
	w.dst, w.encrypting = nil, false
	return b
}

// keepAgain undoes appendTo.
func (w *captureConn) restorePending(b []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending = append(bytes.Clone(b), w.pending...)
}

// rest is what was kept.
func (w *captureConn) takePending() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	pending := w.pending
	w.pending = nil
	return pending
}
