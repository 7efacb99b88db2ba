package allocs

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

const (
	// inFlight is how many statuses may be published but not yet acknowledged and delivered.
	inFlight = 64
	// progressTimeout is how long publish waits for the next acknowledgement and delivery.
	progressTimeout = 30 * time.Second
	// marker is in every payload, and nowhere else in what a socket receives.
	marker = "Processing the query"
)

// load is a publisher and the sockets. They implement the protocol without nats.go, so that
// every allocation in nats.go during a measurement is the server's.
type load struct {
	publisher        net.Conn
	conns            []net.Conn
	conversations    []status.ConversationID
	sent             int
	batch            [][]byte // items that are not sent yet
	acked, delivered chan struct{}
}

func newLoad() *load {
	return &load{acked: make(chan struct{}, inFlight), delivered: make(chan struct{}, inFlight)}
}

func (l *load) close() {
	for _, c := range l.conns {
		_ = c.Close()
	}
}

func (l *load) connect(ctx context.Context, endpoints app.Endpoints, dir string, sockets int) error {
	key, err := nats.NkeyOptionFromSeed(keys.OperatorFile(dir))
	if err != nil {
		return err
	}
	operator, err := nats.Connect(endpoints.NATS, key, nats.CustomInboxPrefix(status.InboxOperator))
	if err != nil {
		return err
	}
	defer operator.Close()
	set, err := keys.Load(dir)
	if err != nil {
		return err
	}
	secret, err := keys.ReadTokenSecret(dir)
	if err != nil {
		return err
	}
	client := adminclient.New(operator, admin.OperatorName)
	for i := range sockets {
		c := status.ConversationID(fmt.Sprint("c", i))
		user := status.UserID(fmt.Sprint("user", i))
		if _, err := client.Create(ctx, admin.CreateRequest{ID: c, Owner: user}); err != nil {
			return err
		}
		token, err := identity.Issue(secret, user, time.Hour, time.Now())
		if err != nil {
			return err
		}
		if err := l.openSocket(ctx, endpoints.WS, token, status.ConversationSubjects(c)); err != nil {
			return fmt.Errorf("socket %d: %w", i, err)
		}
		l.conversations = append(l.conversations, c)
	}
	if err := l.startRuns(ctx, endpoints.NATS, set); err != nil {
		return err
	}
	return l.openPublisher(strings.TrimPrefix(endpoints.NATS, "nats://"), set)
}

// startRuns starts one run in each conversation.
func (l *load) startRuns(ctx context.Context, url string, set *keys.Set) error {
	public, err := set.Service.PublicKey()
	if err != nil {
		return err
	}
	service, err := nats.Connect(url, nats.Nkey(public, set.Service.Sign))
	if err != nil {
		return err
	}
	defer service.Close()
	start := fmt.Appendf(nil, `{"op":"start","run":%q,"timeout":"1h"}`, runID)
	for _, c := range l.conversations {
		reply, err := service.RequestWithContext(ctx, status.Subject(c, status.RunRequests), start)
		if err != nil {
			return fmt.Errorf("start a run: %w", err)
		}
		if refusal := status.ErrorOf(reply.Data); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (l *load) openSocket(ctx context.Context, url, token, subject string) error {
	conn, buffered, _, err := ws.Dial(ctx, url)
	if err != nil {
		return err
	}
	l.conns = append(l.conns, conn)
	in := buffered
	if in == nil {
		in = bufio.NewReader(conn)
	}
	hello := fmt.Appendf(nil, "CONNECT {\"auth_token\":%q,\"headers\":true,\"verbose\":false}\r\nSUB %s 1\r\nPING\r\n", token, subject)
	if err := wsutil.WriteClientBinary(conn, hello); err != nil {
		return err
	}
	for subscribed := false; !subscribed; {
		frame, err := readFrame(in)
		if err != nil {
			return err
		}
		if bytes.Contains(frame.Payload, []byte("-ERR")) {
			return fmt.Errorf("refused: %s", frame.Payload)
		}
		subscribed = bytes.Contains(frame.Payload, []byte(natsproto.PongLine))
	}
	go func() { // returns when the socket is closed
		for frame, err := readFrame(in); err == nil; frame, err = readFrame(in) {
			if frame.Header.OpCode == ws.OpPing {
				_ = wsutil.WriteClientMessage(conn, ws.OpPong, frame.Payload)
			} else if bytes.HasPrefix(frame.Payload, []byte(natsproto.PingLine)) {
				_ = wsutil.WriteClientBinary(conn, []byte(natsproto.PongLine))
			}
			for range bytes.Count(frame.Payload, []byte(marker)) {
				l.delivered <- struct{}{}
			}
		}
	}()
	return nil
}

func (l *load) openPublisher(address string, set *keys.Set) (err error) {
	if l.publisher, err = net.Dial("tcp", address); err != nil {
		return err
	}
	l.conns = append(l.conns, l.publisher)
	lines := bufio.NewScanner(l.publisher)
	lines.Scan()
	var info struct{ Nonce string }
	if err := json.Unmarshal(bytes.TrimPrefix(lines.Bytes(), []byte("INFO")), &info); err != nil {
		return fmt.Errorf("read INFO: %w", err)
	}
	public, err := set.Service.PublicKey()
	if err != nil {
		return err
	}
	signature, err := set.Service.Sign([]byte(info.Nonce))
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(l.publisher, "CONNECT {\"nkey\":%q,\"sig\":%q,\"headers\":true,\"verbose\":false}\r\nSUB _INBOX.load.> 1\r\nPING\r\n",
		public, base64.RawURLEncoding.EncodeToString(signature))
	if err != nil {
		return err
	}
	for lines.Text() != "PONG" { // the account's mapping applies only to later reads
		if !lines.Scan() {
			return errors.New("the publisher's login failed")
		}
	}
	go func() { // returns when the connection is closed
		for lines.Scan() {
			if string(lines.Bytes()) == "PING" {
				_, _ = l.publisher.Write([]byte(natsproto.PongLine))
			}
			for range bytes.Count(lines.Bytes(), []byte(`"seq":`)) {
				l.acked <- struct{}{}
			}
		}
		if err := lines.Err(); err != nil && !errors.Is(err, net.ErrClosed) {
			fmt.Fprintln(os.Stderr, "allocs: read acknowledgements:", err)
		}
	}()
	return nil
}

// publish returns when n more statuses are acknowledged and delivered.
func (l *load) publish(ctx context.Context, kind statusKind, n int) error {
	timeout := time.NewTimer(progressTimeout)
	defer timeout.Stop()
	for i := range n + inFlight {
		if i >= inFlight {
			timeout.Reset(progressTimeout)
			for step, done := range [...]chan struct{}{l.acked, l.delivered} {
				select {
				case <-done:
				case <-timeout.C:
					return fmt.Errorf("only %d of %d statuses were %s", i-inFlight, n, [...]string{"acknowledged", "delivered"}[step])
				case <-ctx.Done():
					return ctx.Err()
				}
			}
		}
		if i >= n {
			continue
		}
		if err := l.send(kind, i == n-1); err != nil {
			return err
		}
	}
	return nil
}

// send publishes the next status, or adds it to a batch. The last status ends its batch.
func (l *load) send(kind statusKind, isLast bool) error {
	l.sent++
	c := l.conversations[l.sent%len(l.conversations)]
	subject := status.Subject(c, "engine")
	payload := kind.payload(l.sent)
	if kind.isBatched {
		l.batch = append(l.batch, fmt.Appendf(nil, `{"conversation":%q,"status":%s,"id":%q}`, c, payload, deltaID(l.sent, len(l.conversations))))
		if len(l.batch) < batchLength && !isLast {
			return nil
		}
		subject = runop.ActSubject(runop.BatchToken, "service")
		payload = fmt.Appendf(nil, "[%s]", bytes.Join(l.batch, []byte(",")))
		l.batch = nil
	}
	reply := fmt.Sprintf("_INBOX.load.%028d", l.sent)
	_, err := l.publisher.Write(natsproto.AppendPub(nil, subject, reply, []byte(kind.header), payload))
	return err
}

// readFrame reads a frame from the benchmark's own server, so it trusts the length.
func readFrame(in io.Reader) (frame ws.Frame, err error) {
	if frame.Header, err = ws.ReadHeader(in); err != nil {
		return frame, err
	}
	frame.Payload = make([]byte, frame.Header.Length)
	_, err = io.ReadFull(in, frame.Payload)
	return frame, err
}
