package clienterr

import (
	"regexp"
	"slices"

	"github.com/statuswire/statuswire/status"
)

// Code is the stable name of an error, such as "token_expired". Programs decide by
// it. A released code keeps its name and its meaning.
type Code string

// Retry says whether a client should repeat what failed. The values are the words
// of docs/reference/errors.md.
type Retry string

// The kinds of Retry.
const (
	RetryNever    Retry = "no"         // the same attempt fails the same way
	RetryBackoff  Retry = "yes"        // temporary: retry with backoff
	RetryDelay    Retry = "after wait" // a rate limit: the error carries retry_after
	RetryNewToken Retry = "new token"  // a fresh token may succeed
	RetryRelease  Retry = "when freed" // a quota: the client must release something first
)

// The codes that this package assigns by name. All others are assigned by message.
const (
	codeUnauthorized   Code = "unauthorized"
	codeUnavailable    Code = "unavailable"
	codeLimited        Code = "limited"
	codeKicked         Code = "kicked"
	codeProtocol       Code = "protocol"
	codeTooLarge       Code = "too_large"
	codeBadHandshake   Code = "bad_handshake"
	codeNotTheirs      Code = "not_theirs"
	codeAccessEnded    Code = "access_ended"
	codeCannotList     Code = "cannot_list"
	codeBadRequest     Code = "bad_request"
	codeConnectTimeout Code = "connect_timeout"
	codeOverloaded     Code = "overloaded"
)

// CodeInfo is one row of the table of codes.
type CodeInfo struct {
	Code  Code
	Retry Retry

	// message matches the messages that have this code; nil if it is only assigned by
	// name. Reasons arrive here as text, from the token verifier, the auth callout and
	// the fan-out. Their first words are fixed, because released clients match them.
	message *regexp.Regexp
	start   string // the pattern of message
}

func row(code Code, retry Retry, start string) CodeInfo {
	info := CodeInfo{Code: code, Retry: retry, start: start}
	if start != "" {
		info.message = regexp.MustCompile("^(?:" + start + ")")
	}
	return info
}

// codes is the table of codes for every transport.
var codes = withAPIErrors(withLimits([]CodeInfo{
	// Logins and tokens.
	row("no_token", RetryNewToken, `no token(:| given)`),
	row("token_too_long", RetryNewToken, `token too long`),
	row("token_malformed", RetryNewToken, `token malformed`),
	row("token_algorithm", RetryNewToken, `token has the wrong signature algorithm`),
	row("token_signature", RetryNewToken, `token has a wrong signature`),
	row("token_type", RetryNewToken, `token has the wrong type`),
	row("token_bad_claim", RetryNewToken, `token has a bad claim`),
	row("token_expired", RetryNewToken, `token expired`),
	row("token_revoked", RetryNewToken, `token revoked`),
	row("token_not_yet_valid", RetryBackoff, `token not yet valid`),
	row("token_no_expiry", RetryNewToken, `token has no expiry`),
	row("token_no_user", RetryNewToken, `token names no user`),
	row("token_bad_user", RetryNewToken, `token names an unusable user`),
	row("token_issuer", RetryNewToken, `token has the wrong issuer`),
	row("token_audience", RetryNewToken, `token has the wrong audience`),
	row("token_other_user", RetryNewToken, `the fresh token is another user`),
	row("user_blocked", RetryNever, `user blocked`),
	row("bad_conversation", RetryNever, `bad conversation id`),
	row(codeUnauthorized, RetryNewToken, ""),

	// Subscriptions and requests.
	row(codeNotTheirs, RetryNever, `conversation .* is not found or not yours$`),
	row(codeAccessEnded, RetryNever, `your access to conversation .* has ended$`),
	row("not_granted", RetryNever, `the login does not cover|only status, presence and inbox subjects that`),
	row("not_served", RetryNever, `only status, presence and inbox subjects are`),
	row("bad_category", RetryNever, `this is no category`),
	row(codeCannotList, RetryNever, `the directory cannot list`),
	row("bad_queue", RetryNever, `the name of the queue group`),
	row("stream_reset", RetryBackoff, `statuses of .* are missing, as the server's data was reset`),
	row("statuses_missing", RetryBackoff, `statuses of .* are missing|what was stored on`),

	// Limits, besides the codes and messages that withLimits adds.
	row("too_many_categories", RetryRelease, `it covers \d+ more|a stream may have`),
	row("too_many_subscriptions", RetryRelease, `this connection has \d+ subscriptions|your connections have|you have \d+ queue groups`),
	row("too_many_conversations", RetryRelease, `this login has subscriptions`),
	row("too_many_requests", RetryBackoff, `\d+ requests wait`),

	// Closed connections and refused upgrades.
	row("expired", RetryNewToken, `grant expired`),
	row("server_stopping", RetryBackoff, `(the )?server is stopping`),
	row("no_answer", RetryBackoff, `no answer to a ping`),
	row("slow_consumer", RetryBackoff, `slow consumer`),
	row("access_unreadable", RetryBackoff, `access changed`),
	row(codeConnectTimeout, RetryBackoff, ""),
	row(codeProtocol, RetryNever, `CONNECT (is not valid JSON|must come first)|a connection is authenticated once`),
	row(codeBadHandshake, RetryNever, ""),
	row("origin_not_allowed", RetryNever, `this origin is not allowed`),
	row(codeOverloaded, RetryBackoff, `too many logins`),
	row(codeUnavailable, RetryBackoff, `the service is not available|the server (is starting|follows)|statuses cannot be delivered`),
}))

// withAPIErrors appends the names of status.Errors that have no row yet.
func withAPIErrors(table []CodeInfo) []CodeInfo {
	for _, e := range status.Errors() {
		if slices.ContainsFunc(table, func(info CodeInfo) bool { return info.Code == Code(e.Name) }) {
			continue
		}
		retry := RetryNever
		if e.Error.Retryable() {
			retry = RetryBackoff
		}
		table = append(table, row(Code(e.Name), retry, ""))
	}
	return table
}

// Codes returns every code, including the names of status.Errors.
func Codes() []CodeInfo { return slices.Clone(codes) }

// CodeOf returns the code of one of the server's messages, or "" for any other text.
func CodeOf(message string) Code {
	for _, info := range codes {
		if info.message != nil && info.message.MatchString(message) {
			return info.Code
		}
	}
	return ""
}

// Retry returns whether to retry after this code, or "" if the code is unknown.
func (c Code) Retry() Retry {
	for _, info := range codes {
		if info.Code == c {
			return info.Retry
		}
	}
	return ""
}

// delay is the retry_after to send with this code: only rate limits have one.
func (c Code) delay(seconds int) int {
	if c.Retry() != RetryDelay {
		return 0
	}
	return max(1, seconds)
}
