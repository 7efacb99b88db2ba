package clienterr

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// maxReasonBytes is the longest reason in a close frame (RFC 6455, section 5.5).
const maxReasonBytes = ws.MaxControlFramePayloadSize - 2

// tag returns " [code]", or " [code retry_after=12]" for a rate limit.
func (c Code) tag(retryAfter int) string {
	if seconds := c.delay(retryAfter); seconds > 0 {
		return fmt.Sprintf(" [%s retry_after=%d]", c, seconds)
	}
	return " [" + string(c) + "]"
}

// tagged adds the code to a message, for transports that carry only text. The message itself
// stays contiguous. The tag normally ends the text, after anything that a user or an operator
// wrote. For two codes it is placed earlier, as docs/reference/errors.md promises.
func tagged(message string, code Code, retryAfter int) string {
	tag := code.tag(retryAfter)
	switch code {
	case codeNotTheirs:
		if reason, ok := strings.CutPrefix(message, deniedPrefix); ok {
			return deniedPrefix + tagged(reason, code, retryAfter)
		}
		if CodeOf(message) == code {
			return tag[1:] + " " + message
		}
	case codeAccessEnded: // clients also match its first words
		return message + tag + ": the subscription has ended"
	}
	return message + tag
}

// Tagged returns the reason with its code, for SubText and PubText.
func (r Refusal) Tagged() string {
	reason := cmp.Or(r.Reason, reasonSubjectNotGranted)
	code := CodeOf(reason)
	switch {
	case code != "":
	case r.Metric == metrics.RefusalToken: // a message from an external auth callout
		code = codeUnauthorized
	default:
		code = codeUnavailable
	}
	return tagged(reason, code, r.RetryAfter)
}

// InvalidSubjectText returns the -ERR for a pedantic client that publishes to a wildcard.
func InvalidSubjectText() string { return tagged("Invalid Publish Subject", codeProtocol, 0) }

// TaggedErr returns the text of the last -ERR with its code, or "" if there is none.
func (c CloseReason) TaggedErr() string {
	// nats.go reconnects only if this text matches exactly. The close frame that follows
	// carries the code.
	if c.Err == "" || c.Err == natsproto.ErrUnknownOperation.Error() {
		return c.Err
	}
	return tagged(c.Err, c.ErrorCode, c.RetryAfter)
}

// TaggedReason returns the reason of the close frame with its code. A reason that
// leaves no space for the code is shortened.
func (c CloseReason) TaggedReason() string {
	if c.ErrorCode == "" {
		return c.Reason
	}
	return tagged(truncateUTF8(c.Reason, maxReasonBytes-len(c.ErrorCode.tag(c.RetryAfter))), c.ErrorCode, c.RetryAfter)
}

// Tagged returns the body of the response: the text with its code.
func (u *UpgradeError) Tagged() string {
	return tagged(u.Text, cmp.Or(CodeOf(u.Text), codeBadHandshake), u.RetryAfter)
}

// JSON returns e.Response() with two more fields: the code as "reason", and for a rate
// limit the seconds to wait as "retry_after".
func JSON(e *status.Error, retryAfter int) []byte {
	type detailed struct {
		*status.Error
		RunStorageFull bool `json:"run_storage_full,omitempty"`
		Reason         Code `json:"reason,omitempty"`
		RetryAfter     int  `json:"retry_after,omitempty"`
	}
	code := codeOfError(e)
	b, err := json.Marshal(map[string]detailed{"error": {e, runop.IsStorageFull(e), code, code.delay(retryAfter)}})
	if err != nil { // numbers and strings always marshal
		panic("refusal: " + err.Error())
	}
	return b
}

// codeOfError returns the name of e's err_code, or a more specific code if the err_code covers
// several.
func codeOfError(e *status.Error) Code {
	switch e.ErrCode {
	case status.ErrUnauthorized.ErrCode, status.ErrLimited.ErrCode, status.ErrUnavailable.ErrCode,
		status.ErrNotTheirs.ErrCode, status.ErrNotGranted.ErrCode, status.ErrTooManyCategories.ErrCode:
		if code := CodeOf(e.Description); code != "" {
			return code
		}
	}
	for _, info := range status.Errors() {
		if info.Error.ErrCode == e.ErrCode {
			return Code(info.Name)
		}
	}
	return ""
}

// truncateUTF8 returns text as valid UTF-8 of at most maxBytes.
func truncateUTF8(text string, maxBytes int) string {
	text = strings.ToValidUTF8(text, "")
	if len(text) > maxBytes {
		text = strings.ToValidUTF8(text[:maxBytes], "")
	}
	return text
}

// Public returns the *status.Error in err. The text of any other error, such as a timeout, is not
// meant for clients, so the result is then a retryable error with the given description.
func Public(err error, description string) *status.Error {
	if e, ok := errors.AsType[*status.Error](err); ok {
		return e
	}
	return status.ErrUnavailable.Withf("%s", description)
}
