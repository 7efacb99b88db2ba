package bench

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// centrifugoHistory is the history size of a channel. It exceeds the number of statuses in
	// the reconnect benchmark.
	centrifugoHistory = 10_000
	// batchRate is the rate from which Centrifugo is sent batches. One request per status would
	// measure its HTTP server, whereas a NATS client also combines statuses into one write.
	batchRate = 5000
	// maxBatch is the batch size at which the publisher waits for the previous request.
	maxBatch = 500
)

// centrifugoServer is a Centrifugo process whose channels have history and recovery enabled.
// Each conversation is one channel. It can be launched again after close.
type centrifugoServer struct {
	binary, dir  string
	secret, key  string
	subjects     int
	useTLS       bool
	log          io.Writer
	redis        *process // nil for the memory engine
	redisAddress string
	child        *process
	address      string  // with TLS, the address of the tunnel
	tunnel       *tunnel // nil without TLS
}

// newCentrifugo returns a server that is not launched yet, and that is closed when e is stopped.
func (e *env) newCentrifugo(name, binary string, subjects int) *centrifugoServer {
	s := &centrifugoServer{binary: binary, dir: filepath.Join(e.dir, name), secret: rand.Text() + rand.Text(), key: rand.Text(), subjects: subjects, log: e.log}
	e.onStop(s.close)
	return s
}

// startCentrifugo starts the named server with the publisher that suits opts.Row.
func (e *env) startCentrifugo(name string, opts Options) (_ server, err error) {
	var redis *process
	var redisAddress string
	if name == CentrifugoRedis {
		if redis, redisAddress, err = e.startRedis(opts.Redis); err != nil {
			return nil, err
		}
	}
	row := opts.Row
	pool := e.newRequestPool()
	s := &centrifugoPublisher{e.newCentrifugo(name, opts.Centrifugo, row.Subjects), pool}
	s.useTLS = opts.TLS
	s.redis = redis
	s.redisAddress = redisAddress
	if err := s.launch(); err != nil {
		return nil, err
	}
	pool.host = s.address
	// With few subjects, concurrent requests would reorder the statuses of a subject.
	fewSubjects := row.Subjects < poolSize && row.Sockets > row.Subjects
	if row.Rate >= batchRate || fewSubjects {
		return &batchPublisher{centrifugoPublisher: s}, nil
	}
	return s, nil
}

// withRedis adds CentrifugoRedis to servers that include Centrifugo, if there is a redis-server.
func withRedis(servers []string, redis string) []string {
	if redis == "" || !slices.Contains(servers, Centrifugo) || slices.Contains(servers, CentrifugoRedis) {
		return servers
	}
	return append(slices.Clip(servers), CentrifugoRedis)
}

// startRedis starts a Redis server without persistence.
func (e *env) startRedis(binary string) (p *process, address string, err error) {
	if address, err = freeAddress(); err != nil {
		return nil, "", err
	}
	_, port, _ := net.SplitHostPort(address)
	if p, err = e.start(binary, "--bind", "127.0.0.1", "--port", port, "--save", "", "--appendonly", "no"); err != nil {
		return nil, "", err
	}
	return p, address, p.awaitLine(func(line string) bool { return strings.Contains(line, "Ready to accept connections") })
}

func (s *centrifugoServer) launch() (err error) {
	if s.address, err = freeAddress(); err != nil {
		return err
	}
	engine := map[string]any{"type": "memory"}
	if s.redis != nil {
		engine = map[string]any{"type": "redis", "redis": map[string]any{"address": s.redisAddress}}
	}
	endpoint := map[string]any{"address": "127.0.0.1", "port": netip.MustParseAddrPort(s.address).Port()}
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
			"allow_subscribe_for_client": true, "allow_history_for_subscriber": true,
			"force_recovery": true, "history_size": centrifugoHistory, "history_ttl": "1h",
		}},
	})
	file := filepath.Join(s.dir, "config.json")
	if err := cmp.Or(err, os.MkdirAll(s.dir, 0o700), os.WriteFile(file, settings, 0o600)); err != nil {
		return err
	}
	if s.child, err = startProcess(s.log, s.binary, "--config", file); err != nil {
		return err
	}
	s.child.backend = s.redis
	go func(lines *bufio.Scanner) { // returns when the process exits
		for lines.Scan() {
			fmt.Fprintln(s.log, lines.Text())
		}
	}(s.child.lines)
	for deadline := time.Now().Add(reconnectTimeout); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if _, err = fetch(context.Background(), http.MethodGet, "http://"+s.address+"/health", s.credentials(), nil); err == nil {
			return nil
		}
	}
	return fmt.Errorf("centrifugo is not ready: %w", err)
}

func (s *centrifugoServer) process() *process   { return s.child }
func (s *centrifugoServer) credentials() string { return "X-API-Key: " + s.key }
func (s *centrifugoServer) token(user string) (string, error) {
	return signToken([]byte(s.secret), user)
}

func (s *centrifugoServer) socketSpec(row Row) (socketSpec, error) {
	tokens, err := issueTokens(s.token, row.users(), userName)
	return socketSpec{Server: Centrifugo, Address: s.address, Row: row, Tokens: tokens}, err
}

// close stops the server, if it is running.
func (s *centrifugoServer) close() {
	s.tunnel.close()
	s.child.stop()
}

// centrifugoPublisher sends one request per status to Centrifugo's HTTP API.
type centrifugoPublisher struct {
	*centrifugoServer
	*requestPool
}

func (s *centrifugoPublisher) publish(number int, payload []byte) error {
	return s.post("/api/publish", s.credentials(), fmt.Appendf(nil, `{"channel":%q,"data":%s}`, conversationOf(number%s.subjects), payload))
}

// publishBatch collects commands for Centrifugo's batch API.
type publishBatch struct {
	commands []byte
	count    int
}

func (b *publishBatch) add(conversation int, payload []byte) {
	b.count++
	if b.count > 1 {
		b.commands = append(b.commands, ',')
	}
	b.commands = fmt.Appendf(b.commands, `{"publish":{"channel":%q,"data":%s}}`, conversationOf(conversation), payload)
}

// take returns the request body and empties the batch.
func (b *publishBatch) take(parallel bool) []byte {
	body := fmt.Appendf(nil, `{"parallel":%t,"commands":[%s]}`, parallel, b.commands)
	b.commands = b.commands[:0]
	b.count = 0
	return body
}

// batchPublisher publishes with Centrifugo's batch API. Only one request is in flight, which
// keeps the order. The statuses that become due in the meantime form the next batch.
type batchPublisher struct {
	*centrifugoPublisher
	batch publishBatch
}

func (s *batchPublisher) publish(number int, payload []byte) error {
	s.batch.add(number%s.subjects, payload)
	if s.batch.count < maxBatch && (s.redis == nil || s.batch.count < s.subjects) {
		return nil
	}
	return s.send(context.Background())
}

func (s *batchPublisher) beforeWait(ctx context.Context) error {
	if s.hasPending() {
		return nil
	}
	return s.send(ctx)
}

func (s *batchPublisher) send(ctx context.Context) error {
	if err := s.requestPool.flush(ctx); err != nil || s.batch.count == 0 {
		return err
	}
	// Centrifugo pipelines a batch to Redis only if the batch is parallel. To keep the order,
	// publish then ends a batch before a channel would appear twice.
	return s.post("/api/batch", s.credentials(), s.batch.take(s.redis != nil))
}

func (s *batchPublisher) flush(ctx context.Context) error {
	if err := s.send(ctx); err != nil {
		return err
	}
	return s.requestPool.flush(ctx)
}
