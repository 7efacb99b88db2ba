package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// statuswireServer is a Statuswire process with its own data directory, and a publisher that is
// connected with the service key. It can be launched again after close.
type statuswireServer struct {
	*asyncPublisher
	name      string // the server name, which selects the clients' protocol
	binary    string
	dir       string
	natsConf  string // path of the NATS configuration; "" for the built-in one
	subjects  int
	log       io.Writer
	child     *process
	endpoints app.Endpoints
	secret    []byte // signs user tokens
	nc        *nats.Conn
	tunnel    *tunnel // nil without TLS
}

// newStatuswire returns a server that is not launched yet, and that is closed when e is stopped.
func (e *env) newStatuswire(name, binary string, subjects int) *statuswireServer {
	s := &statuswireServer{name: name, binary: binary, dir: filepath.Join(e.dir, name), subjects: subjects, log: e.log}
	e.onStop(s.close)
	return s
}

// startStatuswire starts the named server. It creates one conversation per subject of opts.Row,
// with the users of that subject's sockets as members.
func (e *env) startStatuswire(ctx context.Context, name string, opts Options) (_ *statuswireServer, err error) {
	row := opts.Row
	s := e.newStatuswire(name, opts.binary(name), row.Subjects)
	settings := map[string]string{
		Compressed: "compression: true\n",
		Phoenix:    "phoenix { enabled: true }\n",
		tokenClaim: "directory { kind: token }\n",
	}[name]
	var cert certificate
	if opts.TLS {
		if cert, err = newCertificate(s.dir); err != nil {
			return nil, err
		}
		settings += fmt.Sprintf("tls { cert_file: %q, key_file: %q }\n", cert.certFile, cert.keyFile)
	}
	if err := s.startForLoad(ctx, settings); err != nil {
		return nil, err
	}
	if opts.TLS {
		if s.tunnel, err = openTunnel(strings.TrimPrefix(s.endpoints.WS, "wss://"), cert.roots); err != nil {
			return nil, err
		}
	}
	if name == tokenClaim {
		return s, nil
	}
	return s, s.importConversations(ctx, conversations(row.Subjects, func(c int) []string {
		users := []string{"owner"}
		for i := c; i < row.Sockets; i += row.Subjects {
			users = append(users, userName(i/maxPerUser))
		}
		return slices.Compact(users)
	}))
}

// raisedLimits returns the settings that let many clients connect from one address.
func raisedLimits() []string {
	return []string{"connections_per_address: 1000000", "connections_per_user: 100000", "upgrades: 1000000", "upgrades_per_address: 1000000"}
}

func limitsBlock(limits []string) string { return "limits { " + strings.Join(limits, ", ") + " }\n" }

// startForLoad launches the server with the settings and with those of raisedLimits that the
// binary supports. An older binary may not support all of them.
func (s *statuswireServer) startForLoad(ctx context.Context, settings string) error {
	unsupported := func(limits ...string) bool {
		return s.configure(limitsBlock(limits)) != nil || runProgram(ctx, s.binary, "check", "--config", s.configFile()) != nil
	}
	limits := raisedLimits()
	if unsupported(limits...) {
		limits = slices.DeleteFunc(limits, func(limit string) bool { return unsupported(limit) })
	}
	return s.start(limitsBlock(limits) + settings)
}

// start launches the server with the given settings.
func (s *statuswireServer) start(settings string) error {
	if err := s.configure(settings); err != nil {
		return err
	}
	return s.launch()
}

// configure creates the data directory and writes the configuration file into it.
func (s *statuswireServer) configure(settings string) error {
	return cmp.Or(os.MkdirAll(s.dir, 0o700), os.WriteFile(s.configFile(), []byte(settings), 0o600))
}

func (s *statuswireServer) configFile() string { return filepath.Join(s.dir, "statuswire.conf") }

// launch starts the binary on the configured data directory and connects the publisher.
func (s *statuswireServer) launch() error { return s.launchContext(context.Background()) }

// launchContext is like launch, but stops the server if ctx ends before it is ready.
func (s *statuswireServer) launchContext(ctx context.Context) (err error) {
	args := []string{"serve", "--config", s.configFile(), "--data", s.dir, "--http", "127.0.0.1:0", "--nats-listen", "127.0.0.1:0"}
	if s.natsConf != "" {
		args = append(args, "--nats", s.natsConf)
	}
	if s.child, err = startProcess(s.log, s.binary, args...); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, s.child.stop)()
	if err := s.child.awaitLine(func(line string) bool { return line == "ready" }); err != nil {
		return err
	}
	text, err := os.ReadFile(filepath.Join(s.dir, app.EndpointsFile))
	if err = cmp.Or(err, json.Unmarshal(text, &s.endpoints)); err != nil {
		return err
	}
	if s.secret, err = keys.ReadTokenSecret(s.dir); err != nil {
		return err
	}
	if s.nc, err = s.connectWithKey("service"); err != nil {
		return err
	}
	s.asyncPublisher, err = newAsyncPublisher(s.nc, maxUnacknowledged)
	return err
}

// connectWithKey connects to the NATS port with a built-in key.
func (s *statuswireServer) connectWithKey(name string, options ...nats.Option) (*nats.Conn, error) {
	login, err := nats.NkeyOptionFromSeed(keys.NamedFile(s.dir, name))
	if err != nil {
		return nil, err
	}
	return nats.Connect(s.endpoints.NATS, append(options, login)...)
}

// connectAs connects to the WebSocket listener as a user.
func (s *statuswireServer) connectAs(user string, options ...nats.Option) (*nats.Conn, error) {
	token, err := s.token(user)
	if err != nil {
		return nil, err
	}
	return nats.Connect(s.endpoints.WS, append(options, nats.Token(token))...)
}

// timeLogin connects, subscribes and disconnects. It returns the time until the subscription was
// confirmed, counted from the dial and from the SUB.
func (s *statuswireServer) timeLogin(token, subject string, timeout time.Duration, options ...nats.Option) (sinceDial, sinceSub time.Duration, err error) {
	dialedAt := time.Now()
	nc, err := nats.Connect(s.endpoints.WS, append(options, nats.Token(token), nats.NoReconnect(), nats.Timeout(timeout))...)
	if err != nil {
		return 0, 0, err
	}
	defer nc.Close()
	_, err = nc.SubscribeSync(subject)
	subscribedAt := time.Now()
	err = cmp.Or(err, nc.FlushTimeout(timeout), nc.LastError()) // a denied SUB is reported before the PONG
	return time.Since(dialedAt), time.Since(subscribedAt), err
}

// newConversation returns a conversation of the users. The first is the owner.
func newConversation(id string, users ...string) directory.Conversation {
	c := directory.Conversation{ID: status.ConversationID(id), Owner: status.UserID(users[0])}
	for _, member := range users[1:] {
		c.Members = append(c.Members, status.UserID(member))
	}
	return c
}

// conversations returns conversations 0 to n-1. usersOf returns the owner, then the members.
func conversations(n int, usersOf func(i int) []string) []directory.Conversation {
	all := make([]directory.Conversation, n)
	for i := range all {
		all[i] = newConversation(conversationOf(i), usersOf(i)...)
	}
	return all
}

// privateConversations returns n conversations without members, owned round-robin by the given
// number of users.
func privateConversations(n, users int) []directory.Conversation {
	return conversations(n, func(i int) []string { return []string{userName(i % users)} })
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
	return runProgram(ctx, s.binary, "conversation", "import", "--data", s.dir, file)
}

func (s *statuswireServer) process() *process { return s.child }

// wsAddress returns the host and port to which clients connect without TLS.
func (s *statuswireServer) wsAddress() string {
	if s.tunnel != nil {
		return s.tunnel.address()
	}
	return strings.TrimPrefix(s.endpoints.WS, "ws://")
}

func (s *statuswireServer) socketSpec(row Row) (socketSpec, error) {
	issue := s.token
	if s.name == tokenClaim {
		issue = s.claimIssuer(row)
	}
	tokens, err := issueTokens(issue, row.users(), userName)
	return socketSpec{Server: s.name, Address: s.wsAddress(), Row: row, Tokens: tokens}, err
}

// claimIssuer returns a function that signs a token for the conversations of the user's sockets.
func (s *statuswireServer) claimIssuer(row Row) func(user string) (string, error) {
	conversationsOf := map[string][]string{}
	for i := range row.Sockets {
		user := userName(i / maxPerUser)
		conversationsOf[user] = append(conversationsOf[user], conversationOf(i%row.Subjects))
	}
	return func(user string) (string, error) {
		claims := map[string]any{"conversations": conversationsOf[user]}
		return identity.IssueWith(s.secret, status.UserID(user), 24*time.Hour, time.Now(), claims)
	}
}

func (s *statuswireServer) token(user string) (string, error) { return signToken(s.secret, user) }

func signToken(secret []byte, user string) (string, error) {
	return identity.Issue(secret, status.UserID(user), 24*time.Hour, time.Now())
}

// issueTokens returns the tokens of users 0 to n-1.
func issueTokens(issue func(user string) (string, error), n int, nameOf func(int) string) (_ []string, err error) {
	tokens := make([]string, n)
	for i := 0; i < n && err == nil; i++ {
		tokens[i], err = issue(nameOf(i))
	}
	return tokens, err
}

func (s *statuswireServer) publish(number int, payload []byte) error {
	return s.publishOn(subjectOf(number%s.subjects), payload)
}

// publishFiller publishes a status without a send time, to fill the stream.
func (s *statuswireServer) publishFiller(ctx context.Context, c status.ConversationID, category status.Category, number int) error {
	return cmp.Or(s.publishOn(status.Subject(c, category), fmt.Appendf(nil, statusFormat, category, 0, number)), ctx.Err())
}

// close stops the server, if it is running.
func (s *statuswireServer) close() {
	s.tunnel.close()
	if s.nc != nil {
		s.nc.Close()
	}
	s.child.stop()
}
