package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// statuswireServer is the binary with its defaults, but for the crowd, an empty data folder, and the
// service's connection with its key.
type statuswireServer struct {
	child     *process
	dir       string
	binary    string
	natsConf  string // the file; "" for what is built in
	subjects  int
	variant   string // see Options
	endpoints app.Endpoints
	nc        *nats.Conn
	js        jetstream.JetStream
	refused   atomic.Pointer[error] // the first that was not acknowledged
	cert      certificate           // the zero one without TLS
	tunnel    *tunnel               // nil without TLS
}

// crowdedLimits let a crowd come from one address; all else is the default.
func raisedLimits() []string {
	return []string{"connections_per_address: 1000000", "connections_per_user: 100000", "upgrades: 1000000", "upgrades_per_address: 1000000"}
}

func limitsBlock(limits []string) string { return "limits { " + strings.Join(limits, ", ") + " }\n" }

// configureCrowd makes the data folder, with the limits that the binary knows: the one
// of before a change may not know all.
func (s *statuswireServer) configureForLoad(ctx context.Context) error {
	known, err := s.supportedLimits(ctx, raisedLimits())
	if err != nil {
		return err
	}
	settings := limitsBlock(known)
	switch s.variant {
	case Compressed:
		settings += "compression: true\n"
	case Phoenix:
		settings += "phoenix { enabled: true }\n"
	}
	if s.cert.certFile != "" {
		settings += fmt.Sprintf("tls { cert_file: %q, key_file: %q }\n", s.cert.certFile, s.cert.keyFile)
	}
	return s.configure(settings)
}

// knownLimits returns the limits that the binary accepts. It tries all at once first.
func (s *statuswireServer) supportedLimits(ctx context.Context, limits []string) (known []string, err error) {
	if err := s.configure(limitsBlock(limits)); err != nil {
		return nil, err
	}
	if run(ctx, s.binary, "check", "--config", s.configFile()) == nil {
		return limits, nil
	}
	if len(limits) == 1 {
		return nil, nil
	}
	for _, limit := range limits {
		one, err := s.supportedLimits(ctx, []string{limit})
		if err != nil {
			return nil, err
		}
		known = append(known, one...)
	}
	return known, nil
}

func startStatuswire(ctx context.Context, opts Options, binary, dir string) (_ *statuswireServer, err error) {
	s := &statuswireServer{dir: dir, binary: binary, subjects: opts.Row.Subjects, variant: opts.variant}
	if opts.TLS {
		if s.cert, err = newCertificate(dir); err != nil {
			return nil, err
		}
	}
	if err := s.configureForLoad(ctx); err != nil {
		return nil, err
	}
	if err = s.launch(opts.Log); err != nil {
		return nil, err
	}
	if opts.TLS {
		if s.tunnel, err = openTunnel(strings.TrimPrefix(s.endpoints.WS, "wss://"), s.cert.roots); err != nil {
			s.close()
			return nil, err
		}
	}
	if err = s.makeConversations(ctx, opts.Row); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// configure makes the data folder, with the settings in it.
func (s *statuswireServer) configure(settings string) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(s.configFile(), []byte(settings), 0o600)
}

func (s *statuswireServer) configFile() string { return filepath.Join(s.dir, "statuswire.conf") }

// launch starts the binary on the data folder and connects the service.
func (s *statuswireServer) launch(log io.Writer) (err error) {
	args := []string{"serve", "--config", s.configFile(), "--data", s.dir, "--http", "127.0.0.1:0", "--nats-listen", "127.0.0.1:0"}
	if s.natsConf != "" {
		args = append(args, "--nats", s.natsConf)
	}
	s.child, err = start(log, s.binary, args...)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	for line := ""; line != "ready"; {
		if line, err = s.child.line(); err != nil {
			return err
		}
	}
	text, err := os.ReadFile(filepath.Join(s.dir, app.EndpointsFile))
	if err != nil {
		return err
	}
	if err = json.Unmarshal(text, &s.endpoints); err != nil {
		return err
	}
	return s.connect()
}

// makeConversations makes one for each subject; its sockets' users are members.
func (s *statuswireServer) makeConversations(ctx context.Context, row Row) error {
	var all []directory.Conversation
	for c := range row.Subjects {
		var members []status.UserID
		for i := c; i < row.Sockets; i += row.Subjects {
			if u := status.UserID(userOf(i)); !slices.Contains(members, u) {
				members = append(members, u)
			}
		}
		all = append(all, directory.Conversation{ID: status.ConversationID(conversationOf(c)), Owner: "owner", Members: members})
	}
	return s.importConversations(ctx, all)
}

func (s *statuswireServer) importConversations(ctx context.Context, all []directory.Conversation) error {
	var lines bytes.Buffer
	out := json.NewEncoder(&lines)
	for _, c := range all {
		if err := out.Encode(c); err != nil {
			return err
		}
	}
	file := filepath.Join(s.dir, "conversations.jsonl")
	if err := os.WriteFile(file, lines.Bytes(), 0o600); err != nil {
		return err
	}
	return run(ctx, s.binary, "conversation", "import", "--data", s.dir, file)
}

// connect is the service.
func (s *statuswireServer) connect() error {
	login, err := nats.NkeyOptionFromSeed(filepath.Join(s.dir, "keys", "service.nk"))
	if err != nil {
		return err
	}
	if s.nc, err = nats.Connect(s.endpoints.NATS, login); err != nil {
		return err
	}
	s.js, err = jetstream.New(s.nc,
		jetstream.WithPublishAsyncMaxPending(maxUnacknowledged),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, m *nats.Msg, err error) {
			err = fmt.Errorf("a status on %s was not acknowledged: %w", m.Subject, err)
			s.refused.CompareAndSwap(nil, &err)
		}))
	return err
}

func (s *statuswireServer) process() *process { return s.child }

func (s *statuswireServer) socketSpec(row Row) (socketSpec, error) {
	tokens, err := s.tokens(socketUsers(row))
	address := strings.TrimPrefix(s.endpoints.WS, "ws://")
	if s.tunnel != nil {
		address = s.tunnel.address()
	}
	return socketSpec{Server: cmp.Or(s.variant, Statuswire), Address: address, Row: row, Tokens: tokens}, err
}

func (s *statuswireServer) open(ctx context.Context, row Row, begun time.Time) (*socketSet, error) {
	order, err := s.socketSpec(row)
	if err != nil {
		return nil, err
	}
	return order.open(ctx, begun)
}

// tokens makes one for each of the users.
func (s *statuswireServer) tokens(users []string) (map[string]string, error) {
	secret, err := keys.ReadTokenSecret(s.dir)
	if err != nil {
		return nil, err
	}
	return tokensOf(secret, users)
}

func tokensOf(secret []byte, users []string) (_ map[string]string, err error) {
	all := map[string]string{}
	for _, user := range users {
		if all[user], err = identity.Issue(secret, status.UserID(user), 24*time.Hour, time.Now()); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (s *statuswireServer) publish(number int, payload []byte) error {
	return s.publishOn(subjectOf(number%s.subjects), payload)
}

func (s *statuswireServer) publishOn(subject string, payload []byte) error {
	_, err := s.js.PublishAsync(subject, payload, jetstream.WithStallWait(10*time.Second))
	return err
}

// flush waits for the acknowledgements.
func (s *statuswireServer) flush(ctx context.Context) error {
	select {
	case <-s.js.PublishAsyncComplete():
	case <-ctx.Done():
		return fmt.Errorf("%d statuses were not acknowledged: %w", s.js.PublishAsyncPending(), ctx.Err())
	}
	if err := s.refused.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *statuswireServer) close() {
	if s.tunnel != nil {
		s.tunnel.close()
	}
	if s.nc != nil {
		s.nc.Close()
	}
	s.child.stop()
}

var errTooSlow = errors.New("the server is too slow for this rate")
