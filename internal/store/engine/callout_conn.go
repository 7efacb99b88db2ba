package engine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"time"
)

// calloutDialTimeout limits the handshake of a callout connection. The server writes INFO and
// reads the header immediately, so this matters only during shutdown.
const calloutDialTimeout = 5 * time.Second

// maxInfoBytes limits the server's first INFO, which is about 500 bytes long.
const maxInfoBytes = 32 << 10

// DialLink opens a pipe to the server for one client's CONNECT. The server, its events and the
// auth callout see the client's address, or none for the zero AddrPort. preamble is the
// server's INFO line, including CRLF; the caller continues with CONNECT. The pipe is
// unbuffered, so read while writing. The caller must close it.
func (e *Engine) DialLink(client netip.AddrPort) (conn net.Conn, preamble []byte, err error) {
	srv, err := e.dialableServer()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot open an in-process auth callout connection: %w", err)
	}
	if conn, err = srv.InProcessConn(); err != nil {
		return nil, nil, fmt.Errorf("cannot open an in-process auth callout connection: %w", err)
	}
	if preamble, err = proxyHandshake(conn, client); err != nil {
		conn.Close()
		return nil, nil, fmt.Errorf("cannot open an in-process auth callout connection: %w", err)
	}
	return conn, preamble, nil
}

// proxyHandshake reads the server's INFO and then writes the PROXY header. nats-server 2.15.2
// sends INFO before it reads the header.
func proxyHandshake(conn net.Conn, client netip.AddrPort) ([]byte, error) {
	if err := conn.SetDeadline(time.Now().Add(calloutDialTimeout)); err != nil {
		return nil, err
	}
	info, err := readLine(conn)
	if err != nil {
		return nil, fmt.Errorf("no INFO from the server: %w", err)
	}
	if !bytes.HasPrefix(info, []byte("INFO ")) {
		return nil, fmt.Errorf("expected INFO from the server, got %q", bytes.TrimSpace(info))
	}
	if _, err := conn.Write(proxyHeader(client)); err != nil {
		return nil, fmt.Errorf("cannot send the client address to the server: %w", err)
	}
	return info, conn.SetDeadline(time.Time{})
}

func readLine(conn net.Conn) ([]byte, error) {
	buf := make([]byte, 0, 1024)
	for !bytes.HasSuffix(buf, []byte("\r\n")) {
		if len(buf) >= maxInfoBytes {
			return nil, fmt.Errorf("line exceeds %d bytes", maxInfoBytes)
		}
		if len(buf) == cap(buf) {
			buf = append(buf, 0)[:len(buf)]
		}
		n, err := conn.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		if err != nil {
			return nil, err
		}
	}
	return buf, nil
}

// proxyHeader returns a PROXY protocol version 2 header (HAProxy's proxy-protocol.txt, section
// 2.2): signature, command, family, length, source and destination. The destination is unused
// and left zero. Without an address the command is LOCAL.
func proxyHeader(from netip.AddrPort) []byte {
	const (
		signature = "\r\n\r\n\x00\r\nQUIT\n"
		local     = 0x20
		proxy     = 0x21
		tcp4      = 0x11
		tcp6      = 0x21
	)
	header := append(make([]byte, 0, 52), signature...)
	if !from.IsValid() {
		return append(header, local, 0, 0, 0)
	}
	addr := from.Addr().Unmap()
	family := byte(tcp6)
	if addr.Is4() {
		family = tcp4
	}
	ip := addr.AsSlice()
	header = append(header, proxy, family)
	header = binary.BigEndian.AppendUint16(header, uint16(2*len(ip)+4))
	header = append(header, ip...)
	header = append(header, make([]byte, len(ip))...)
	header = binary.BigEndian.AppendUint16(header, from.Port())
	return append(header, 0, 0)
}
