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

// CloseReason describes why a connection ends: the -ERR to send, if any, and the close frame.
// This file and limits.go define all close reasons.
type CloseReason struct {
	Err    string // text of a final -ERR; empty for none
	Code   ws.StatusCode
	Reason string // at most 123 bytes (RFC 6455, section 5.5)

	ErrorCode Code // empty only for a normal close

	// HTTPError is sent instead on an HTTP stream, and may be nil. RetryAfter is in seconds; 0
	// means no minimum delay.
	HTTPError  *status.Error
	RetryAfter int
	FinalBytes []byte // last bytes of an HTTP response that ends normally

	// Metric is the refusal to count and Kind the audit event to record. Either may be empty.
	Metric metrics.Refusal
	Kind   audit.Kind
	User   status.UserID // the user of a denied login, if known
}

// EndError carries a CloseReason up to the code that closes the connection.
type EndError struct{ CloseReason }

func (e *EndError) Error() string { return e.Reason }

// End returns an error that closes the connection with reason c.
func End(c CloseReason) error { return &EndError{c} }

// retryableClose returns a close after which the client should reconnect, as nats-core and
// nats.ws do automatically. httpErr may be nil.
func retryableClose(code ws.StatusCode, reason string, httpErr *status.Error) CloseReason {
	c := CloseReason{Code: code, Reason: reason, ErrorCode: CodeOf(reason)}
	if httpErr != nil {
		c.HTTPError = httpErr.Withf("%s", reason)
	}
	return c
}

// CloseStopping closes a connection because the server is stopping.
func CloseStopping() CloseReason {
	return retryableClose(ws.StatusGoingAway, "server is stopping: reconnect", status.ErrUnavailable)
}

// CloseExpired closes a connection whose grant has expired.
func CloseExpired() CloseReason {
	return retryableClose(ws.StatusNormalClosure, "grant expired: reconnect with a fresh token", status.ErrExpired)
}

// ClosePingTimeout closes a connection whose client does not respond to pings.
func ClosePingTimeout() CloseReason {
	return retryableClose(ws.StatusGoingAway, "no answer to a ping", nil)
}

// CloseSlowConsumer closes a connection whose client reads too slowly.
func CloseSlowConsumer() CloseReason {
	return retryableClose(ws.StatusPolicyViolation, "slow consumer: statuses were queued for too long; reconnect and read the history", nil)
}

// CloseAccessLost closes a connection whose access has changed and could not be reloaded.
func CloseAccessLost() CloseReason {
	return retryableClose(ws.StatusGoingAway, "access changed and could not be read again: reconnect", status.ErrUnavailable)
}

// CloseNormal closes a connection at the client's request.
func CloseNormal() CloseReason { return CloseReason{Code: ws.StatusNormalClosure} }

// CloseByOperator closes a connection that an operator has kicked without giving a reason.
func CloseByOperator() CloseReason { return CloseKicked("connection ended by an operator: reconnect") }

// CloseKicked closes a connection that an operator has kicked.
func CloseKicked(reason string) CloseReason {
	reason = truncateUTF8(reason, maxReasonBytes)
	return CloseReason{Code: ws.StatusGoingAway, Reason: reason, ErrorCode: codeKicked, Kind: audit.KindKicked, HTTPError: status.ErrKicked.Withf("%s", reason)}
}

// CloseCalloutConnEnded closes a connection after nats-server has closed its callout
// connection. That happens after a kick, for which nats-server 2.15.2 sends no error, when the
// grant expires, or when the embedded server restarts. Only a kick is reported as an operator's
// action.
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

// CloseTransient closes a connection whose login failed for a transient reason. It sends no
// -ERR, because that would make clients give up.
func CloseTransient(reason string) CloseReason {
	return CloseReason{Code: TryAgainLater, Reason: reason, ErrorCode: cmp.Or(CodeOf(reason), codeUnavailable), Metric: metrics.RefusalUnavailable,
		HTTPError: status.ErrUnavailable.Withf("%s", reason), RetryAfter: DefaultRetryAfter}
}

// CloseConnectTimeout closes a connection that did not log in in time.
func CloseConnectTimeout() CloseReason {
	return CloseReason{Code: TryAgainLater, Reason: "no CONNECT in time", ErrorCode: codeConnectTimeout, Metric: metrics.RefusalConnectTimeout, Kind: audit.KindClosed}
}

// TryAgainLater is close code 1013 in the IANA WebSocket registry.
const TryAgainLater ws.StatusCode = 1013

// deniedPrefix starts the -ERR of a denied login, as it does in nats-server.
const deniedPrefix = "Authorization Violation: "

// CloseDenied denies a login permanently. Clients stop reconnecting after two denials in a row.
func CloseDenied(reason string) CloseReason {
	return CloseReason{Err: deniedPrefix + reason, Code: ws.StatusPolicyViolation, Reason: "authorization violation",
		ErrorCode: cmp.Or(CodeOf(reason), codeUnauthorized), Metric: metrics.RefusalToken, Kind: audit.KindDenied, HTTPError: status.ErrUnauthorized.Withf("%s", reason)}
}

// DeniedReason returns the reason of CloseDenied from its audit record, whose text depends on the transport.
func DeniedReason(recorded string) string { return strings.TrimPrefix(recorded, deniedPrefix) }

// CloseBadQuery denies a login because of a parameter in its URL.
func CloseBadQuery(reason string) CloseReason {
	c := CloseDenied(reason)
	c.ErrorCode = codeBadHandshake
	c.Metric = metrics.RefusalProtocol
	return c
}

// CloseConnectTooLong denies a login whose CONNECT is too long. During a login, clients fail
// immediately only on an authorization error; after any other error they wait 20 s for a PONG.
func CloseConnectTooLong(limit int) CloseReason {
	return CloseDenied(fmt.Sprintf("token too long: CONNECT may have at most %d bytes with it", limit))
}

// CloseProtocol closes a connection that violated the NATS protocol.
func CloseProtocol(err error) CloseReason {
	return CloseReason{Err: err.Error(), Code: ws.StatusPolicyViolation, Reason: "NATS protocol violation",
		ErrorCode: codeProtocol, Metric: metrics.RefusalProtocol, Kind: audit.KindClosed}
}

// CloseTooLarge closes a connection that sent an oversized payload or control line.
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

// CloseInvalidFrame closes a connection that violated RFC 6455.
func CloseInvalidFrame(reason string) CloseReason {
	return CloseReason{Code: ws.StatusProtocolError, Reason: reason, ErrorCode: codeProtocol, Metric: metrics.RefusalProtocol, Kind: audit.KindClosed}
}

// CloseNotUTF8 closes a connection that sent a text frame or close reason with invalid UTF-8.
func CloseNotUTF8() CloseReason {
	return CloseReason{Code: ws.StatusInvalidFramePayloadData, Reason: "a text that is not UTF-8",
		ErrorCode: codeProtocol, Metric: metrics.RefusalProtocol, Kind: audit.KindClosed}
}

// CloseFrameTooLong closes a connection that declared a frame longer than limit.
func CloseFrameTooLong(limit int64) CloseReason {
	c := CloseTooLarge(natsproto.ErrPayloadTooLarge, 0)
	c.Err = fmt.Sprintf("%v: at most %d bytes in a frame", natsproto.ErrPayloadTooLarge, limit)
	return c
}

// CloseLimited rejects a login because of a limit. It sends no -ERR, because clients stop
// reconnecting after two authorization errors. The caller has already recorded the limit hit.
func CloseLimited(reason string, retryAfter int) CloseReason {
	return CloseReason{Code: TryAgainLater, Reason: reason, ErrorCode: cmp.Or(CodeOf(reason), codeLimited),
		HTTPError: status.ErrLimited.Withf("%s", reason), RetryAfter: retryAfter}
}

// CloseUnexpectedInput closes an HTTP stream whose client sent data after its request.
func CloseUnexpectedInput() CloseReason {
	return CloseReason{
		Reason: "a stream takes no input", ErrorCode: codeBadRequest, Metric: metrics.RefusalProtocol, Kind: audit.KindClosed,
		HTTPError: status.ErrBadRequest.Withf("a stream takes no input: send one request on a connection"),
	}
}

// CloseRefused closes an HTTP stream whose subscription was rejected or has ended. The caller
// has already recorded the refusal.
func CloseRefused(r Refusal) CloseReason {
	httpErr := httpErrorFor(r)
	wait := r.RetryAfter
	if wait == 0 && httpErr.Retryable() {
		wait = DefaultRetryAfter
	}
	httpErr = httpErr.Withf("%s", r.Reason)
	return CloseReason{Reason: r.Reason, ErrorCode: codeOfError(httpErr), HTTPError: httpErr, RetryAfter: wait}
}

// CloseResponseComplete ends an HTTP response normally, with finalBytes.
func CloseResponseComplete(finalBytes []byte) CloseReason { return CloseReason{FinalBytes: finalBytes} }

// CloseError closes an HTTP stream with an error. The caller is responsible for recording it.
func CloseError(e *status.Error) CloseReason {
	c := CloseReason{Reason: e.Description, ErrorCode: codeOfError(e), HTTPError: e}
	if e.Retryable() {
		c.RetryAfter = DefaultRetryAfter
	}
	return c
}

// httpErrorFor maps a refusal to the error for an HTTP stream.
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
