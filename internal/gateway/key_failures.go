package gateway

import (
	"net/http"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

// KeyFailures counts and audits rejected bearer tokens of keys together with clients'
// failed logins. It implements bearer.Failures.
type KeyFailures struct {
	// Gateway returns the gateway, which must exist by the first request.
	Gateway func() *Gateway
}

func (f KeyFailures) slot(r *http.Request) *slot {
	g := f.Gateway()
	remote := g.clientAddress(r)
	return &slot{admission: g.admission, from: remote, network: limit.Network(remote.Addr()), rejectsWithHTTP: true}
}

// MayFail checks whether the client's address is within limits.failed_logins.
func (f KeyFailures) MayFail(r *http.Request) limit.Result { return f.slot(r).CheckFailures() }

// Denied records a 401. If attempt is true, it counts against limits.failed_logins.
func (f KeyFailures) Denied(r *http.Request, reason string, attempt bool) {
	g := f.Gateway()
	s := f.slot(r)
	if attempt {
		s.RecordFailure()
	}
	g.deps.Metrics.Refused(metrics.RefusalToken, false)
	g.deps.Audit.Record(audit.Event{Kind: audit.KindDenied, Address: audit.AddressOf(s.from), Reason: reason, Code: http.StatusUnauthorized})
}

// Forbidden records a 403 under the key's name.
func (f KeyFailures) Forbidden(r *http.Request, key, reason string) {
	g := f.Gateway()
	g.deps.Metrics.Refused(metrics.RefusalPermission, false)
	g.deps.Audit.Record(audit.Event{
		Kind: audit.KindRefused, Address: audit.AddressOf(g.clientAddress(r)), Actor: key, Reason: reason, Code: http.StatusForbidden,
	})
}
