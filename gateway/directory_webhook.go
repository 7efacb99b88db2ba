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

// maxChangeBytes bounds what somebody may post who has shown nothing yet. Two ids of
// full length fit in.
const maxChangeBytes = 4 << 10

// notSigned is all that who posts a change without a good signature is told.
const badSignatureText = "the request signature is missing or invalid"

// changed takes in a change of access that a team's back end posts. A good one passes
// whatever others of its address have tried: access that ends must not wait.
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
