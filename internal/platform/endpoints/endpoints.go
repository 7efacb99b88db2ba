// Package endpoints says where a running server listens, in a file in its data folder.
package endpoints

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
)

// File is its name.
const File = "endpoints.json"

// Addresses are those of a running server.
type Addresses struct {
	HTTP string `json:"http"` // http://127.0.0.1:8080; https:// with TLS
	WS   string `json:"ws"`   // ws://127.0.0.1:8080; wss:// with TLS
	NATS string `json:"nats"` // nats://127.0.0.1:4222

	Metrics string `json:"metrics,omitempty"` // http://127.0.0.1:9464/metrics; "" for nowhere
}

// Write writes the file whole or not at all: whoever waits for it must never read half of
// it.
func (a Addresses) Write(dir string) error {
	line, err := json.Marshal(a)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, File)
	tmp := path + ".tmp"
	if err := os.WriteFile(tmp, append(line, '\n'), 0o600); err != nil {
		return err
	}
	return os.Rename(tmp, path)
}

// Remove removes the file, if it is there.
func Remove(dir string) error {
	err := os.Remove(filepath.Join(dir, File))
	if os.IsNotExist(err) {
		return nil
	}
	return err
}

// Reachable turns a wildcard address into one that can be dialled from here.
func Reachable(addr net.Addr) string {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok || !tcp.IP.IsUnspecified() {
		return addr.String()
	}
	local := *tcp
	local.IP = net.IPv4(127, 0, 0, 1)
	return local.String()
}

// Published is the address as other machines see it.
func Published(addr net.Addr) string {
	host, port, err := net.SplitHostPort(addr.String())
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsUnspecified() {
		return addr.String()
	}
	name, err := os.Hostname()
	if err != nil {
		return addr.String()
	}
	return net.JoinHostPort(name, port)
}
