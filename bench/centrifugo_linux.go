package bench

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"time"
)

// centrifugoServer is Centrifugo with its memory or Redis engine, and history with recovery
// in its channels.
type centrifugoServer struct {
	binary, dir string
	secret, key string
	redis       string // path of redis-server; "" for the memory engine
	child       *process
	address     string
	useTLS      bool    // it speaks TLS, and address is the tunnel's
	tunnel      *tunnel // nil without TLS
}

func newCentrifugo(binary, dir string) *centrifugoServer {
	return &centrifugoServer{binary: binary, dir: dir, secret: rand.Text() + rand.Text(), key: rand.Text()}
}

const (
	// centrifugoHistory is how many statuses a channel remembers: more than a storm has.
	centrifugoHistory = 10_000
	centrifugoPath    = "/connection/websocket"
)

func (s *centrifugoServer) launch(log io.Writer) error {
	address, err := freeAddress()
	if err != nil {
		return err
	}
	s.address = address
	engine := map[string]any{"type": "memory"}
	var redis *process
	if s.redis != "" {
		var at string
		if redis, at, err = startRedis(s.redis, log); err != nil {
			return err
		}
		defer func() {
			if s.child == nil {
				redis.stop()
			}
		}()
		engine = map[string]any{"type": "redis", "redis": map[string]any{"address": at}}
	}
	endpoint := map[string]any{"address": "127.0.0.1", "port": netip.MustParseAddrPort(address).Port()}
	if s.useTLS {
		cert, err := newCertificate(s.dir)
		if err != nil {
			return err
		}
		endpoint["tls"] = map[string]any{"enabled": true, "cert_pem": cert.certFile, "key_pem": cert.keyFile}
		if s.tunnel, err = openTunnel(s.address, cert.roots); err != nil {
			return err
		}
		s.address = s.tunnel.address()
	}
	settings, err := json.Marshal(map[string]any{
		"http_server": endpoint,
		"engine":      engine,
		"log":         map[string]any{"level": "error"},
		"health":      map[string]any{"enabled": true},
		"http_api":    map[string]any{"key": s.key},
		"client":      map[string]any{"token": map[string]any{"hmac_secret_key": s.secret}},
		"channel": map[string]any{"without_namespace": map[string]any{
			"allow_subscribe_for_client": true, "force_recovery": true, "history_size": centrifugoHistory, "history_ttl": "1h",
		}},
	})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	file := filepath.Join(s.dir, "config.json")
	if err := os.WriteFile(file, settings, 0o600); err != nil {
		return err
	}
	if s.child, err = start(log, s.binary, "--config", file); err != nil {
		return err
	}
	s.child.helper = redis
	go func() { // ends with the process
		for s.child.lines.Scan() {
			fmt.Fprintln(log, s.child.lines.Text())
		}
	}()
	for deadline := time.Now().Add(reconnectTimeout); ; time.Sleep(5 * time.Millisecond) {
		r, err := http.Get("http://" + s.address + "/health")
		if err == nil {
			_ = r.Body.Close()
			if r.StatusCode == http.StatusOK {
				return nil
			}
		}
		if time.Now().After(deadline) {
			s.close()
			return errors.Join(errors.New("centrifugo is not ready"), err)
		}
	}
}

func (s *centrifugoServer) process() *process { return s.child }

func (s *centrifugoServer) close() {
	if s.tunnel != nil {
		s.tunnel.close()
	}
	s.child.stop()
}
