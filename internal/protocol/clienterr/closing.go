package clienterr

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// Closing is why a socket ends: what goes out as -ERR, if anything, and as the
// close frame. Every way to end one stands in this file, or in limits.go.
type CloseReason struct {
	Err    string // text of a last -ERR; "" for none
	Code   ws.StatusCode
	Reason string // at most 123 bytes (RFC 6455, section 5.5)

	ErrorCode Code // "" only for a connection that ends normally

	// What a stream over HTTP says in its place; nil for nothing. RetryAfter is in
	// seconds, 0 for as long as you like.
	HTTPError  *status.Error
	RetryAfter int
	FinalBytes []byte // how an answer over HTTP ends that has come to its end

	// For those who look on: what is counted as refused, and what is written to
	// the audit; "" for nothing.
	Metric metrics.Refusal
	Kind   audit.Kind
	User   status.UserID // of a login that was denied, if known
}

// EndError is a Closing on its way up to whoever ends the socket.
type EndError struct{ CloseReason }

func (e *EndError) Error() string { return e.Reason }

// End is the error that ends a socket so.
func End(c CloseReason) error { return &EndError{c} }

// comesBack ends a socket whose client should come back, as nats-core and nats.ws do by
// themselves; wire may be nil.
func retryableClose(code ws.StatusCode, reason string, httpErr *status.Error) CloseReason {
	c := CloseReason{Code: code, Reason: reason, ErrorCode: CodeOf(reason)}
	if httpErr != nil {
		c.HTTPError = httpErr.Withf("%s", reason)
	}
	return c
}

// CloseStopping ends a socket because the server stops.
func CloseStopping() CloseReason {
	return retryableClose(ws.StatusGoingAway, "server is stopping: reconnect", status.ErrUnavailable)
}

// CloseExpired ends a socket whose grant is over.
func CloseExpired() CloseReason {
	return retryableClose(ws.StatusNormalClosure, "grant expired: reconnect with a fresh token", status.ErrExpired)
}

// CloseDead ends a socket whose browser does not answer.
func ClosePingTimeout() CloseReason {
	return retryableClose(ws.StatusGoingAway, "no answer to a ping", nil)
}

// CloseSlow ends a socket whose browser reads too slowly.
func CloseSlowConsumer() CloseReason {
	return retryableClose(ws.StatusPolicyViolation, "slow consumer: statuses were queued for too long; reconnect and read the history", nil)
}

// CloseAccessLost ends a socket whose access has changed, nobody can say to what.
func CloseAccessLost() CloseReason {
	return retryableClose(ws.StatusGoingAway, "access changed and could not be read again: reconnect", status.ErrUnavailable)
}

// CloseDone ends a socket because its browser has ended it.
func CloseNormal() CloseReason { return CloseReason{Code: ws.StatusNormalClosure} }

// CloseByOperator ends a socket that an operator wants gone without a reason.
func CloseByOperator() CloseReason { return CloseKicked("connection ended by an operator: reconnect") }

// CloseKicked ends a socket that an operator wants gone.
func CloseKicked(reason string) CloseReason {
	reason = truncateUTF8(reason, maxReasonBytes)
	return CloseReason{Code: ws.StatusGoingAway, Reason: reason, ErrorCode: codeKicked, Kind: audit.KindKicked, HTTPError: status.ErrKicked.Withf("%s", reason)}
}

// CloseLinkEnded ends a socket whose kept link the server has closed: by a kick, of
// which nats-server 2.15.2 says nothing on the link, because the grant has expired, or
// because the server has ended and another takes its place. Only a kick is an
// operator's act.
func CloseCalloutConnEnded(lastErr string, serverRunning bool) CloseReason {
	switch {
	case !serverRunning:
		return CloseTransient(ReasonUnavailable)
	case lastErr == "":
		return CloseByOperator()
	case strings.Contains(lastErr, "Authentication Expired"):
		return CloseExpired()
	}
	return CloseTransient(ReasonUnavailable)
}

// ClosePassing ends a socket that could not be let in just now. It is a plain
// close: an -ERR would make clients give up.
func CloseTransient(reason string) CloseReason {
	return CloseReason{Code: TryAgainLater, Reason: reason, ErrorCode: cmp.Or(CodeOf(reason), codeUnavailable), Metric: metrics.RefusalUnavailable,
		HTTPError: status.ErrUnavailable.Withf("%s", reason), RetryAfter: DefaultRetryAfter}
}

// CloseConnectTimeout ends a socket that did not log in in time.
func CloseConnectTimeout() CloseReason {
	return CloseReason{Code: TryAgainLater, Reason: "no CONNECT in time", ErrorCode: codeConnectTimeout, Metric: metrics.RefusalConnectTimeout, Kind: audit.KindClosed}
}

// TryAgainLater is 1013 of the IANA WebSocket close code registry.
const TryAgainLater ws.StatusCode = 1013

// deniedPrefix starts the -ERR of a refused login, as it does in nats-server.
const deniedPrefix = "Authorization Violation: "

// CloseDenied is a final refusal: two in a row make clients give up for good.
func CloseDenied(reason string) CloseReason {
	return CloseReason{Err: deniedPrefix + reason, Code: ws.StatusPolicyViolation, Reason: "authorization violation",
		ErrorCode: cmp.Or(CodeOf(reason), codeUnauthorized), Metric: metrics.RefusalToken, Kind: audit.KindDenied, HTTPError: status.ErrUnauthorized.Withf("%s", reason)}
}

// CloseLongConnect ends a login whose CONNECT is too long. During a login clients
// give up at once for this form only; for any other they wait 20 s for a PONG.
func CloseConnectTooLong(limit int) CloseReason {
	return CloseDenied(fmt.Sprintf("token too long: CONNECT may have at most %d bytes with it", limit))
}

// CloseProtocol ends a socket that broke the NATS protocol.
func CloseProtocol(err error) CloseReason {
	return CloseReason{Err: err.Error(), Code: ws.StatusPolicyViolation, Reason: "NATS protocol violation",
		ErrorCode: codeProtocol, Metric: metrics.RefusalProtocol, Kind: audit.KindClosed}
}

// CloseTooLarge ends a socket that sent more at once than is allowed.
func CloseTooLarge(cause error, limit int) CloseReason {
	metric := metrics.RefusalPayload
	if errors.Is(cause, natsproto.ErrControlLineTooLong) {
		metric = metrics.RefusalControlLine
	}
	return CloseReason{
		Metric:    metric,
		Kind:      audit.KindLimited,
		Err:       fmt.Sprintf("%v: at most %d bytes", cause, limit),
		Code:      ws.StatusMessageTooBig,
		Reason:    "too large",
		ErrorCode: codeTooLarge,
	}
}

// CloseFrame ends a socket that broke RFC 6455.
func CloseInvalidFrame(reason string) CloseReason {
	return CloseReason{Code: ws.StatusProtocolError, Reason: reason, ErrorCode: codeProtocol, Metric: metrics.RefusalProtocol, Kind: audit.KindClosed}
}

// CloseNotUTF8 ends a socket whose text, or whose reason to close, is none.
func CloseNotUTF8() CloseReason {
	return CloseReason{Code: ws.StatusInvalidFramePayloadData, Reason: "a text that is not UTF-8",
		ErrorCode: codeProtocol, Metric: metrics.RefusalProtocol, Kind: audit.KindClosed}
}

// CloseLongFrame ends a socket that announces a frame longer than can be meant.
func CloseFrameTooLong(limit int64) CloseReason {
	c := CloseTooLarge(natsproto.ErrPayloadTooLarge, 0)
	c.Err = fmt.Sprintf("%v: at most %d bytes in a frame", natsproto.ErrPayloadTooLarge, limit)
	return c
}

// CloseLimited ends a login that a limit refuses, plainly: who is told an
// Authorization Violation twice does not come back. The hit is reported already.
func CloseLimited(reason string, retryAfter int) CloseReason {
	return CloseReason{Code: TryAgainLater, Reason: reason, ErrorCode: cmp.Or(CodeOf(reason), codeLimited),
		HTTPError: status.ErrLimited.Withf("%s", reason), RetryAfter: retryAfter}
}

// CloseInput ends a stream whose browser sends something after its request.
func CloseUnexpectedInput() CloseReason {
	return CloseReason{
		Reason: "a stream takes no input", ErrorCode: codeBadRequest, Metric: metrics.RefusalProtocol, Kind: audit.KindClosed,
		HTTPError: status.ErrBadRequest.Withf("a stream takes no input: send one request on a connection"),
	}
}

// CloseRefused ends a stream whose subscription is refused or has ended. That is
// noted already.
func CloseRefused(r Refusal) CloseReason {
	httpErr, wait := httpErrorFor(r), r.RetryAfter
	if wait == 0 && httpErr.Retryable() {
		wait = DefaultRetryAfter
	}
	httpErr = httpErr.Withf("%s", r.Reason)
	return CloseReason{Reason: r.Reason, ErrorCode: codeOfError(httpErr), HTTPError: httpErr, RetryAfter: wait}
}

// CloseAnswered ends a stream whose answer is complete with the last bytes of it.
func CloseResponseComplete(finalBytes []byte) CloseReason { return CloseReason{FinalBytes: finalBytes} }

// CloseError ends a stream with an error that is noted already, if it has to be.
func CloseError(e *status.Error) CloseReason {
	c := CloseReason{Reason: e.Description, ErrorCode: codeOfError(e), HTTPError: e}
	if e.Retryable() {
		c.RetryAfter = DefaultRetryAfter
	}
	return c
}

// refusedStream is the error for what is refused to a stream.
func httpErrorFor(r Refusal) *status.Error {
	switch r.Metric {
	case metrics.RefusalConversation:
		return status.ErrNotTheirs
	case metrics.RefusalToken:
		return status.ErrUnauthorized
	case metrics.RefusalPermission:
		return status.ErrNotGranted
	case metrics.RefusalUnavailable:
		if CodeOf(r.Reason) == codeCannotList {
			return status.ErrCannotList
		}
		return status.ErrUnavailable
	case metrics.Refusal(limit.Categories), metrics.Refusal(limit.CategoriesPerConversation), metrics.Refusal(limit.Subscriptions):
		return status.ErrTooManyCategories
	}
	return status.ErrLimited
}
