package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/pires/go-proxyproto"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

const (
	clientsPerConversation = 10
	// loginUsers is the number of users that the legitimate logins rotate through.
	loginUsers   = 1000
	loginTimeout = 20 * time.Second
	// auditTimeout is how long an audit record may take to become readable.
	auditTimeout = 10 * time.Second
	// accessConversation is the conversation to which the administrator adds members.
	accessConversation = "inviting"
)

// proxyDialer is a nats.CustomDialer whose connections claim to come from its address.
type proxyDialer netip.Addr

// Dial connects and sends the client address in a PROXY protocol version 2 header.
func (d proxyDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, loginTimeout)
	if err != nil {
		return nil, err
	}
	source := net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.Addr(d), 40000))
	target := &net.TCPAddr{IP: net.ParseIP("203.0.113.1"), Port: 443}
	if netip.Addr(d).Is6() {
		target.IP = net.ParseIP("2001:db8::1")
	}
	if _, err := proxyproto.HeaderProxyFromAddrs(2, source, target).WriteTo(conn); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func fromAddress(address [4]byte) nats.Option {
	return nats.SetCustomDialer(proxyDialer(netip.AddrFrom4(address)))
}

// populate creates the conversations of the legitimate and the hostile users.
func (r *hostileRun) populate(ctx context.Context) error {
	r.sent = make([]int, (r.opts.Browsers+clientsPerConversation-1)/clientsPerConversation)
	all := []directory.Conversation{newConversation(joinConversation, joinUser), newConversation(accessConversation, "owner")}
	all = append(all, conversations(len(r.sent), func(c int) []string {
		users := []string{"owner"}
		for i := c * clientsPerConversation; i < min((c+1)*clientsPerConversation, r.opts.Browsers); i++ {
			users = append(users, userName(i))
		}
		return users
	})...)
	for i := range loginUsers { // one conversation each, because the number of members is limited
		all = append(all, newConversation(visitorConversation(i), visitorName(i)))
	}
	if err := r.server.importConversations(ctx, all); err != nil {
		return err
	}
	if r.opts.Hostile.Joiners > 0 {
		text := strings.Repeat("x", joinStatusBytes)
		for _, category := range status.DefaultCategories() {
			payload := fmt.Appendf(nil, `{"category":%q,"text":%q}`, category, text)
			if err := r.server.publishOn(status.Subject(joinConversation, category), payload); err != nil {
				return err
			}
		}
	}
	return r.server.flush(ctx)
}

func visitorName(i int) string         { return "visitor" + strconv.Itoa(i) }
func visitorConversation(i int) string { return "visited" + strconv.Itoa(i) }
func guestName(i int) string           { return "guest" + strconv.Itoa(i) }

// legitClients are the legitimate clients whose deliveries are measured.
type legitClients struct {
	all         []*legitClient
	disconnects atomic.Int64
	closing     atomic.Bool
	failure     loadtest.FirstError
}

// legitClient is an unmodified NATS client with one subscription.
type legitClient struct {
	conversation int
	next         atomic.Int64 // number of the next expected status

	mu         sync.Mutex // guards the fields below
	sentBefore int        // statuses published to the conversation before the current phase
	latencies  []time.Duration
}

// openLegitClients connects the clients, ten from each address.
func (r *hostileRun) openLegitClients() error {
	g := &legitClients{}
	r.clients = g
	onDisconnect := nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
		if !g.closing.Load() {
			g.disconnects.Add(1)
			r.env.logf("a legitimate client was disconnected: %v", err)
		}
	})
	for i := range r.opts.Browsers {
		nc, err := r.server.connectAs(userName(i), fromAddress([4]byte{198, 51, 100, byte(i / 10)}), onDisconnect)
		if err != nil {
			return fmt.Errorf("legitimate client %d: %w", i, err)
		}
		r.env.onStop(func() { g.closing.Store(true); nc.Close() })
		c := &legitClient{conversation: i / clientsPerConversation}
		g.all = append(g.all, c)
		_, err = nc.Subscribe(subjectOf(c.conversation), func(m *nats.Msg) { g.failure.Record(c.handleStatus(m, time.Since(r.start))) })
		if err = cmp.Or(err, nc.Flush()); err != nil {
			return err
		}
	}
	return nil
}

func (c *legitClient) handleStatus(m *nats.Msg, arrived time.Duration) error {
	sent, number, err := parseStatus(m.Data)
	if err != nil {
		return err
	}
	if next := c.next.Load(); int64(number) < next {
		return fmt.Errorf("received number %d, expected %d: %w", number, next, errOutOfOrder)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latencies = append(c.latencies, arrived-sent)
	c.next.Store(int64(number) + 1)
	return nil
}

// reset starts a new phase. sent is the number of statuses published so far, by conversation.
func (l *legitClients) reset(sent []int) {
	for _, c := range l.all {
		c.mu.Lock()
		c.latencies = nil
		c.sentBefore = sent[c.conversation]
		c.mu.Unlock()
	}
	l.disconnects.Store(0)
}

// awaitDeliveries waits up to deliveryTimeout for every client to receive its last status.
func (l *legitClients) awaitDeliveries(ctx context.Context, sent []int) {
	deadline := time.Now().Add(deliveryTimeout)
	for _, c := range l.all {
		for int(c.next.Load()) < sent[c.conversation] && time.Now().Before(deadline) && ctx.Err() == nil {
			time.Sleep(5 * time.Millisecond)
		}
	}
}

// results returns the latencies since reset, and the number of statuses that were skipped or
// have not arrived.
func (l *legitClients) results(sent []int) (latencies []time.Duration, missing int) {
	for _, c := range l.all {
		c.mu.Lock()
		latencies = append(latencies, c.latencies...)
		missing += sent[c.conversation] - c.sentBefore - len(c.latencies)
		c.mu.Unlock()
	}
	return latencies, missing
}

// measureLogins logs in at the configured rate until ctx is done, as a different user each time.
// It fills in the login fields of p.
func (r *hostileRun) measureLogins(ctx context.Context, p *SiegePhase) error {
	if r.opts.Logins == 0 {
		return nil
	}
	tokens, err := issueTokens(r.server.token, loginUsers, visitorName)
	if err != nil {
		return err
	}
	var (
		running   sync.WaitGroup
		mu        sync.Mutex // guards durations and p.Refused
		durations []time.Duration
	)
	err = onTicks(ctx, time.Second/time.Duration(r.opts.Logins), math.MaxInt, func(int) error {
		user := r.loginCount % loginUsers
		r.loginCount++
		running.Go(func() {
			subject := status.Subject(status.ConversationID(visitorConversation(user)), status.DefaultCategories()[0])
			d, _, err := r.server.timeLogin(tokens[user], subject, loginTimeout, fromAddress([4]byte{192, 0, 2, byte(user)}))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				p.Refused = append(p.Refused, err.Error())
			} else {
				durations = append(durations, d)
			}
		})
		return nil
	})
	running.Wait()
	summary := summarize(durations)
	p.Logins = len(durations)
	p.LoginP50 = summary.p50
	p.LoginMax = summary.max
	return ignoreDone(ctx, err)
}

// changeAccess adds n members with the command-line tool, spread evenly over one phase.
func (r *hostileRun) changeAccess(ctx context.Context, n int) error {
	return onTicks(ctx, r.opts.Duration/time.Duration(n+1), n, func(i int) error {
		return runProgram(ctx, r.opts.Statuswire, "conversation", "add", accessConversation, "--member", guestName(i), "--data", r.server.dir)
	})
}

// countAuditRecords returns how many access changes have their own audit record. It reads the
// audit stream with the operator key.
func (r *hostileRun) countAuditRecords(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*auditTimeout)
	defer cancel()
	nc, err := r.server.connectWithKey("operator", nats.CustomInboxPrefix(status.InboxOperator))
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return 0, err
	}
	stream, err := js.Stream(ctx, engine.StreamAuditAdmin)
	if err != nil {
		return 0, err
	}
	wanted := map[status.UserID]bool{}
	for n := range r.opts.Changes {
		wanted[status.UserID(guestName(n))] = true
	}
	next := uint64(1)
	for deadline := time.Now().Add(auditTimeout); len(wanted) > 0 && time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		info, err := stream.Info(ctx)
		if err != nil {
			return 0, err
		}
		for ; next <= info.State.LastSeq; next++ {
			m, err := stream.GetMsg(ctx, next)
			if err != nil {
				return 0, err
			}
			var record audit.Record
			if err := json.Unmarshal(m.Data, &record); err != nil {
				return 0, err
			}
			if record.Kind == audit.KindMemberAdded && record.Count == 1 && record.Conversation == accessConversation {
				delete(wanted, record.User)
			}
		}
	}
	return r.opts.Changes - len(wanted), nil
}
