package gateway

import (
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/limitsync"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/status"
)

// admission enforces the limits on opening connections and logging in. Connections per user and
// failed logins are counted across all nodes; the other limits are per node. It is safe for
// concurrent use.
//
//	upgrade ── admit ──▶ handshake ── authorization, LoggedIn ──▶ logged in
//	             │           │        └ invalid token: Failed         │
//	             ▼           └─────────────── Release ◀───────────────┘
//	         429, 503
type admission struct {
	upgradesPerAddress *limit.Rates[netip.Prefix]
	requestsPerAddress *limit.Rates[netip.Prefix] // connections and requests of any kind
	failures           *limit.Windows[netip.Prefix]
	addresses          *limit.Counters[netip.Prefix]
	handshakes         *limit.Counters[struct{}]
	upgrades           *limit.Rate
	users              *limit.Counters[status.UserID]
	perLink            limit.Rule // for the users that are read-only links

	limitSync *limitsync.Syncer // shares failure and user counts with other nodes

	// onHit is called for each limit that is exceeded, including dry-run limits. It must not
	// block.
	onHit func(v limit.Result, s *slot, user status.UserID)
}

func newAdmission(rules limit.Options) *admission {
	return &admission{
		upgradesPerAddress: limit.NewRates[netip.Prefix](limit.UpgradesPerAddress, rules.UpgradesPerAddress),
		requestsPerAddress: limit.NewRates[netip.Prefix](limit.UpgradesPerAddress, requestRule(rules.UpgradesPerAddress)),
		failures:           limit.NewWindows[netip.Prefix](limit.FailedLogins, rules.FailedLogins, limit.FailedLoginsPeriod),
		addresses:          limit.NewCounters[netip.Prefix](limit.ConnectionsPerAddress, rules.ConnectionsPerAddress),
		handshakes:         limit.NewCounters[struct{}](limit.Handshakes, rules.Handshakes),
		upgrades:           limit.NewRate(limit.Upgrades, rules.Upgrades),
		users:              limit.NewCounters[status.UserID](limit.ConnectionsPerUser, rules.ConnectionsPerUser),
		perLink:            rules.ConnectionsPerLink,
		onHit:              func(limit.Result, *slot, status.UserID) {},
	}
}

// requestsPerUpgrade is how many connections and requests an address may send per allowed
// upgrade. A page loads more than one socket, and rejected requests have a cost too.
const requestsPerUpgrade = 5

func requestRule(upgrades limit.Rule) limit.Rule {
	upgrades.Value *= requestsPerUpgrade
	return upgrades
}

// admit applies the connection limits to a new socket. conn may already be counted for the
// address. Unless the result is a refusal, the caller must call Release on the slot.
// Per-address limits come first, so that one address cannot use up the shared limits.
func (a *admission) admit(now time.Time, from netip.AddrPort, conn *httpconn.Conn) (*slot, limit.Result) {
	s := &slot{admission: a, from: from, network: limit.Network(from.Addr()), conn: conn}
	if v := a.upgradesPerAddress.Take(now, s.network); s.reportHit(v) {
		return nil, v
	}
	if v := conn.CheckTotalLimit(); s.reportHit(v) {
		return nil, v
	}
	if !conn.IsCountedFor(s.network) {
		if v := a.addresses.Take(s.network); s.reportHit(v) {
			return nil, v
		}
		s.counted = true
	}
	v := a.handshakes.Take(struct{}{})
	if !s.reportHit(v) {
		s.handshaking = true
		v = a.upgrades.Take(now)
		if !s.reportHit(v) {
			return s, limit.Result{}
		}
	}
	s.Release()
	return nil, v
}

func (a *admission) countLogin(u status.UserID) limit.Result {
	if credential.IsLink(u) {
		return a.users.TakeWithin(u, limit.ConnectionsPerLink, a.perLink)
	}
	return a.users.Take(u)
}

// recordLimitHit records an exceeded admission limit in the metrics and the audit log.
func (g *Gateway) recordLimitHit(v limit.Result, s *slot, user status.UserID) {
	g.deps.Metrics.Refused(metrics.Refusal(v.Name), v.Dry)
	reason := clienterr.UpgradeLimited(v)
	if limit.Lookup(v.Name).AtLogin && !s.rejectsWithHTTP {
		reason.Code = int(clienterr.TryAgainLater)
	}
	g.deps.Audit.Record(audit.Event{
		Kind: audit.KindLimited, Limit: string(v.Name), DryRun: v.Dry,
		User: user, Address: audit.AddressOf(s.from), Reason: reason.Text, Code: reason.Code,
	})
}

// slot is one socket's share of the limits, held until Release. A nil slot holds nothing. It is
// not safe for concurrent use.
type slot struct {
	admission       *admission
	from            netip.AddrPort
	network         netip.Prefix
	conn            *httpconn.Conn
	counted         bool          // the slot, not conn, counts toward the address limit
	user            status.UserID // "" until LoggedIn
	handshaking     bool
	released        bool
	rejectsWithHTTP bool // rejections are sent as an HTTP status
}

// reportHit calls onHit if v exceeds a limit, and reports whether v is a refusal.
func (s *slot) reportHit(v limit.Result) bool {
	if v.Hit() {
		s.admission.onHit(v, s, s.user)
	}
	return v.Refused()
}

// CheckFailures implements access.FailureLimiter. It checks whether the address may try an invalid or
// unverified token. It counts nothing, so concurrent attempts may all pass: failures are
// bounded by the limit plus the address's connections.
func (s *slot) CheckFailures() limit.Result {
	if s == nil {
		return limit.Result{}
	}
	v := s.admission.failures.Check(time.Now(), s.network)
	s.reportHit(v)
	return v
}

// RecordFailure implements access.FailureLimiter.
func (s *slot) RecordFailure() {
	if s != nil {
		s.admission.failures.Add(time.Now(), s.network)
		s.admission.limitSync.LoginFailed(s.network)
	}
}

// LoggedIn implements clientconn.Slot. It ends the handshake and counts the connection toward
// the user's limit.
func (s *slot) LoggedIn(u status.UserID) limit.Result {
	if s == nil {
		return limit.Result{}
	}
	s.endHandshake()
	v := s.admission.countLogin(u)
	if v.Hit() {
		s.admission.onHit(v, s, u)
	}
	if !v.Refused() {
		s.user = u
		s.admission.limitSync.ConnectionsChanged(u)
	}
	return v
}

// LogOut implements clientconn.Slot. It releases the user's connection count. The connection
// counts toward its address until it closes.
func (s *slot) LogOut() {
	if s != nil && s.user != "" {
		s.admission.users.Release(s.user)
		s.admission.limitSync.ConnectionsChanged(s.user)
		s.user = ""
	}
}

// Release implements clientconn.Slot. It releases everything the slot holds, and is idempotent.
func (s *slot) Release() {
	if s == nil || s.released {
		return
	}
	s.released = true
	s.endHandshake()
	if s.counted {
		s.admission.addresses.Release(s.network)
	}
	s.conn.Release()
	s.LogOut()
}

func (s *slot) endHandshake() {
	if s.handshaking {
		s.handshaking = false
		s.admission.handshakes.Release(struct{}{})
	}
}
