package bench

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"
)

// login upgrades the socket (RFC 6455, section 4.1), sends hello, and returns
// when the server has answered all of it: then the subscription stands.
func (m *socket) login(host, path, headers string, hello []byte) error {
	request := "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n" + headers + "\r\n"
	if _, err := unix.Write(m.fd, []byte(request)); err != nil {
		return err
	}
	reply, err := m.readUpgradeResponse()
	if err != nil {
		return err
	}
	if err := m.write(hello); err != nil {
		return err
	}
	if err := m.feedLocked(reply); err != nil {
		return err
	}
	buf := make([]byte, 4096)
	for !m.subscribed {
		n, err := unix.Read(m.fd, buf)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return fmt.Errorf("no reply to the login: %w", err)
		case n == 0:
			return errors.New("the server closed the socket during login")
		}
		if err := m.feedLocked(buf[:n]); err != nil {
			return err
		}
	}
	return nil
}

// hand gives feed what was read, as the crowd's loop does, which goes on with it.
func (m *socket) feedLocked(b []byte) error {
	m.set.mu.Lock()
	defer m.set.mu.Unlock()
	return m.feed(b)
}

// readAnswer reads the answer to the upgrade and returns what came behind it.
func (m *socket) readUpgradeResponse() ([]byte, error) {
	var all []byte
	buf := make([]byte, 4096)
	for {
		n, err := unix.Read(m.fd, buf)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || n == 0 {
			return nil, fmt.Errorf("no response to the upgrade: %w", errors.Join(err, errors.New("the server closed the connection")))
		}
		all = append(all, buf[:n]...)
		if head, rest, ok := bytes.Cut(all, []byte("\r\n\r\n")); ok {
			if !strings.HasPrefix(string(head), "HTTP/1.1 101 ") {
				return nil, fmt.Errorf("the upgrade was rejected: %q", all)
			}
			return rest, nil
		}
	}
}
