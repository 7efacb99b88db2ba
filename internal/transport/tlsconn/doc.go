// Package tlsconn is the server side of a TLS connection that separates encrypting from
// writing, for package sendqueue.
//
// tls.Conn.Write blocks on the network. After TakeOver, Encrypt returns the
// ciphertext instead, and the caller sends it. crypto/tls still handles reads, key
// updates and alerts.
//
//	Server   ──▶ *tls.Conn, for an HTTP server; encrypts and writes
//	TakeOver ──▶ *Conn: Encrypt ──▶ the caller's queue ──▶ RawConn
//
// Records that crypto/tls generates itself, such as the reply to a key update, are
// sent before the next encrypted data, as RFC 8446, section 4.6.3, requires.
package tlsconn
