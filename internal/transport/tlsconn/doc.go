// Package tlsconn is the server's side of a TLS connection of which somebody else
// does the writing.
//
// A tls.Conn writes as it encrypts, and waits for the network while it does. Who must
// not wait takes the connection over: then what is written is encrypted and handed
// back, to be sent by whatever way is his, and crypto/tls has the rest still: reading,
// keys that change, alerts.
//
//	Server ──▶ *tls.Conn, for an HTTP server      encrypts and writes
//	TakeOver ──▶ *Conn: Encrypt ──▶ his own way ──▶ Carrier
//
// What crypto/tls writes by itself from then on (it answers a new key of the other
// side with its own) goes out in front of what is encrypted next, which is where RFC
// 8446, section 4.6.3, wants it.
package tlsconn
