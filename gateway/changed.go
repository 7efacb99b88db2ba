package gateway

import (
	"errors"
	"io"
	"net/http"
	"net/netip"
	"strconv"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// maxChangeBytes bounds what somebody may post who has shown nothing yet. Two ids of
// full length fit in.
const maxChangeBytes = 4 << 10

// notSigned is all that who posts a change without a good signature is told.
const notSigned = "the request signature is missing or invalid"

// changed takes in a change of access that a team's back end posts. A good one passes
// whatever others of its address have tried: access that ends must not wait.
func (g *Gateway) changed(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxChangeBytes))
	var long *http.MaxBytesError
	switch {
	case errors.As(err, &long):
		answerChange(w, http.StatusRequestEntityTooLarge, "the request body must be at most "+strconv.Itoa(maxChangeBytes)+" bytes")
		return
	case err != nil:
		answerChange(w, http.StatusBadRequest, "the request body is incomplete")
		return
	}
	err = g.deps.Hear(r.Header, body)
	switch {
	case err == nil:
		w.WriteHeader(http.StatusNoContent)
	case errors.Is(err, webhook.ErrForged):
		g.refuseChange(w, g.clientAddress(r), err)
	default:
		answerChange(w, http.StatusBadRequest, err.Error())
	}
}

// refuseChange counts a change that is not to be believed as a failed login of its
// address, and tells the operator why.
func (g *Gateway) refuseChange(w http.ResponseWriter, remote netip.AddrPort, why error) {
	s := &slot{admission: g.admission, from: remote, network: limit.Network(remote.Addr()), stream: true}
	if v := s.MayFail(); v.Refused() {
		w.Header().Set("Retry-After", strconv.Itoa(max(1, v.RetryAfterSeconds())))
		answerChange(w, http.StatusTooManyRequests, notSigned)
		return
	}
	s.Failed()
	g.opts.Logger.Warn("rejected a directory change notification", "remote", remote, "error", why)
	g.deps.Metrics.Refused(metrics.RefusalSignature, false)
	g.deps.Audit.Record(audit.Event{
		Kind: audit.KindDenied, Address: audit.AddressOf(remote), Reason: notSigned, Code: http.StatusUnauthorized,
	})
	answerChange(w, http.StatusUnauthorized, notSigned)
}

// answerChange refuses, and closes the connection: who is refused keeps nothing.
func answerChange(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Connection", "close")
	w.Header().Set("Cache-Control", "no-store")
	http.Error(w, text, code)
}
