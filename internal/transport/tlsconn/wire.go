package tlsconn

import (
	"bytes"
	"errors"
	"net"
	"sync"
)

// maxKeptBytes bounds what crypto/tls may write by itself before anything else is
// sent. An answer to a new key takes some thirty bytes; a browser asks for none.
const maxKeptBytes = 4 << 10

var errTooManyKeys = errors.New("tlsconn: peer keeps requesting key updates without reading")

// wire is what a tls.Conn takes for the network. It never waits once the connection
// is taken over.
type wire struct {
	net.Conn

	mu    sync.Mutex // guards what follows; nothing is called while it is held
	taken bool
	kept  []byte // what nobody has asked for
	into  []byte // where it goes while Encrypt is at work
	isOn  bool   // Encrypt is at work
}

// NetConn is the connection below, as tls.Conn has it.
func (w *wire) NetConn() net.Conn { return w.Conn }

func (w *wire) keep() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.taken = true
}

// Write implements net.Conn.
func (w *wire) Write(b []byte) (int, error) {
	w.mu.Lock()
	switch {
	case !w.taken:
		w.mu.Unlock()
		return w.Conn.Write(b)
	case w.isOn:
		w.into = append(w.into, b...)
	case len(w.kept)+len(b) > maxKeptBytes:
		w.mu.Unlock()
		return 0, errTooManyKeys
	default:
		w.kept = append(w.kept, b...)
	}
	w.mu.Unlock()
	return len(b), nil
}

// appendTo has what is written be appended to dst, behind what was kept.
func (w *wire) appendTo(dst []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.into, w.kept, w.isOn = append(dst, w.kept...), nil, true
}

// appended ends appendTo.
func (w *wire) appended() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.into
	w.into, w.isOn = nil, false
	return b
}

// keepAgain undoes appendTo.
func (w *wire) keepAgain(b []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.kept = append(bytes.Clone(b), w.kept...)
}

// rest is what was kept.
func (w *wire) rest() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	kept := w.kept
	w.kept = nil
	return kept
}
