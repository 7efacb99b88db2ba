package gateway

import (
	"errors"
	"net/http"
	"net/netip"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/status"
)

// maxChangeBytes limits the body, which is read before the sender is authenticated. It fits two
// ids of maximum length.
const maxChangeBytes = 4 << 10

// badSignatureText is the only detail returned for a change without a valid signature.
const badSignatureText = "the request signature is missing or invalid"

// serveDirectoryChange handles an access change posted by a back end. A validly signed change
// is accepted even if its address is rate-limited, because revoking access must not be delayed.
func (g *Gateway) serveDirectoryChange(r *httpapi.Request) error {
	body, err := r.ReadBody(maxChangeBytes)
	if err != nil {
		return err
	}
	switch err := g.deps.Hear(r.Header, body); {
	case errors.Is(err, webhook.ErrForged):
		return g.rejectUnsigned(g.clientAddress(r.Request), err)
	case err != nil:
		return status.ErrBadRequest.Withf("%v", err)
	}
	r.Writer.WriteHeader(http.StatusNoContent)
	return nil
}

// rejectUnsigned counts a notification without a valid signature as a failed login of its
// address, and logs the cause for the operator.
func (g *Gateway) rejectUnsigned(remote netip.AddrPort, cause error) error {
	s := &slot{admission: g.admission, from: remote, network: limit.Network(remote.Addr()), rejectsWithHTTP: true}
	if v := s.CheckFailures(); v.Refused() {
		return &httpapi.Error{Err: status.ErrLimited.Withf("%s", badSignatureText), RetryAfter: v.RetryAfterSeconds()}
	}
	s.RecordFailure()
	g.opts.Logger.Warn("rejected a directory change notification", "remote", remote, "error", cause)
	g.deps.Metrics.Refused(metrics.RefusalSignature, false)
	g.deps.Audit.Record(audit.Event{
		Kind: audit.KindDenied, Address: audit.AddressOf(remote), Reason: badSignatureText, Code: http.StatusUnauthorized,
	})
	return status.ErrUnauthorized.Withf("%s", badSignatureText)
}
