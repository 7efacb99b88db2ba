package gateway

import (
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/limitsync"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/status"
)

// admission decides who may open a socket and log in, and counts who has. Connections of
// users and failed logins are counted for all nodes, the rest is of this one alone. Safe
// for concurrent use.
//
//	upgrade ── enter ──▶ handshake ── screen, the verdict, LoggedIn ──▶ logged in
//	   │                     │   └ a bad token: Failed              │
//	   ▼                     └──────────────── leave ◀───────────────────┘
//	429, 503
type admission struct {
	upgradesPerAddress *limit.Rates[netip.Prefix]
	requestsPerAddress *limit.Rates[netip.Prefix] // of connections and requests of any kind
	failures           *limit.Windows[netip.Prefix]
	addresses          *limit.Counters[netip.Prefix]
	handshakes         *limit.Counters[struct{}]
	upgrades           *limit.Rate
	users              *limit.Counters[status.UserID]

	limitSync *limitsync.Syncer // tells the other nodes of failures and users

	// onHit hears of each limit that is hit, in dry-run or not. It must not block.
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
		onHit:              func(limit.Result, *slot, status.UserID) {},
	}
}

// turnsPerUpgrade is how many connections and requests of any kind an address may send for
// each socket that it may open: a page has more to load than one socket, and what is refused
// costs as well.
const requestsPerUpgrade = 5

func requestRule(upgrades limit.Rule) limit.Rule {
	upgrades.Value *= requestsPerUpgrade
	return upgrades
}

// enter asks for a socket from the address, on a connection that may be counted
// already. Unless the verdict is Refused, the caller ends with Leave of what it
// gets. The limits of the address come first, so that one address alone does not use
// up what is for all.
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

// limitedConnection notes a hit of one of the limits here.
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

// slot is what one socket takes of the limits, until it leaves. A nil slot
// takes nothing. Not safe for concurrent use.
type slot struct {
	admission       *admission
	from            netip.AddrPort
	network         netip.Prefix
	conn            *httpconn.Conn
	counted         bool          // for the address; otherwise conn is
	user            status.UserID // "" until LoggedIn
	handshaking     bool
	released        bool
	rejectsWithHTTP bool // it answers one request: what is refused is an HTTP status
}

// hit reports a hit, and is true when it refuses.
func (s *slot) reportHit(v limit.Result) bool {
	if v.Hit() {
		s.admission.onHit(v, s, s.user)
	}
	return v.Refused()
}

// MayFail implements access.Tries: it asks whether the address may try a token that is bad, or that nobody
// has looked at. It counts nothing: of several tries at the same time each may
// pass, so the bound on failures is the limit and the address's connections
// together.
func (s *slot) CheckFailures() limit.Result {
	if s == nil {
		return limit.Result{}
	}
	v := s.admission.failures.Check(time.Now(), s.network)
	s.reportHit(v)
	return v
}

// Failed implements access.Tries.
func (s *slot) RecordFailure() {
	if s != nil {
		s.admission.failures.Add(time.Now(), s.network)
		s.admission.limitSync.LoginFailed(s.network)
	}
}

// LoggedIn implements clientconn.Slot: it ends the handshake and asks for one more connection of the user.
func (s *slot) LoggedIn(u status.UserID) limit.Result {
	if s == nil {
		return limit.Result{}
	}
	s.endHandshake()
	v := s.admission.users.Take(u)
	if v.Hit() {
		s.admission.onHit(v, s, u)
	}
	if !v.Refused() {
		s.user = u
		s.admission.limitSync.ConnectionsChanged(u)
	}
	return v
}

// LogOut implements clientconn.Slot: it gives back what the user has taken. The connection goes on counting for
// its address until it is gone.
func (s *slot) LogOut() {
	if s != nil && s.user != "" {
		s.admission.users.Release(s.user)
		s.admission.limitSync.ConnectionsChanged(s.user)
		s.user = ""
	}
}

// Leave implements clientconn.Slot: it gives everything back. Leaving again does nothing.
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
