package calloutconn

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"

	"github.com/statuswire/statuswire/internal/auth/session"
)

// wireConn is a buffered connection to the server.
type wireConn struct {
	conn     net.Conn
	in       *bufio.Reader
	serverID string
}

func newWireConn(conn net.Conn) *wireConn {
	return &wireConn{conn: conn, in: bufio.NewReaderSize(conn, 2048)}
}

// maxLineBytes limits the length of a line from the server. INFO is the longest.
const maxLineBytes = 32 << 10

// readInfo parses the server id and client id from an INFO line. The engine's ServerID cannot
// be used instead, because the server may restart at any time.
func readInfo(line []byte) (session.Key, error) {
	body, ok := bytes.CutPrefix(line, []byte("INFO "))
	var info struct {
		ServerID string `json:"server_id"`
		ClientID uint64 `json:"client_id"`
	}
	if !ok || json.Unmarshal(body, &info) != nil || info.ClientID == 0 || info.ServerID == "" {
		return session.Key{}, errors.New("the auth callout connection did not start with an INFO that has a server id and a client id")
	}
	return session.Key{ServerID: info.ServerID, ClientID: info.ClientID}, nil
}

// readLoginReply returns nil if the server accepted the login.
func (c *wireConn) readLoginReply() error {
	for {
		line, err := c.readLine()
		switch {
		case err != nil:
			return fmt.Errorf("the auth callout connection closed without a decision: %w", err)
		case bytes.HasPrefix(line, []byte("PONG")):
			return nil
		case bytes.HasPrefix(line, []byte("-ERR")):
			return fmt.Errorf("the server rejected an auth callout connection: %s", bytes.TrimSpace(line))
		}
	}
}

// readLine reads one line, limited to about maxLineBytes.
func (c *wireConn) readLine() ([]byte, error) {
	var line []byte
	for {
		piece, err := c.in.ReadSlice('\n')
		line = append(line, piece...)
		switch {
		case err == nil:
			return line, nil
		case err != bufio.ErrBufferFull:
			return nil, err
		case len(line) > maxLineBytes:
			return nil, fmt.Errorf("line is longer than %d bytes", maxLineBytes)
		}
	}
}
