package clienterr

import (
	"regexp"
	"slices"

	"github.com/statuswire/statuswire/status"
)

// Code is the stable, machine-readable name of an error, such as "token_expired". A released
// code keeps its name and its meaning.
type Code string

// Retry says whether a client should retry a failed operation. The values match
// docs/reference/errors.md.
type Retry string

// Values of Retry.
const (
	RetryNever    Retry = "no"         // the same attempt fails the same way
	RetryBackoff  Retry = "yes"        // temporary: retry with backoff
	RetryDelay    Retry = "after wait" // the error carries retry_after
	RetryNewToken Retry = "new token"  // a fresh token may succeed
	RetryRelease  Retry = "when freed" // a quota: the client must release something first
)

// The codes that this package assigns by name. All others are assigned by message.
const (
	codeUnauthorized    Code = "unauthorized"
	codeUnavailable     Code = "unavailable"
	codeLimited         Code = "limited"
	codeKicked          Code = "kicked"
	codeProtocol        Code = "protocol"
	codeTooLarge        Code = "too_large"
	codeBadHandshake    Code = "bad_handshake"
	codeNotTheirs       Code = "not_theirs"
	codeBadConversation Code = "bad_conversation"
	codeAccessEnded     Code = "access_ended"
	codeCannotList      Code = "cannot_list"
	codeBadRequest      Code = "bad_request"
	codeConnectTimeout  Code = "connect_timeout"
	codeOverloaded      Code = "overloaded"
)

// CodeInfo is one row of the table of codes.
type CodeInfo struct {
	Code  Code
	Retry Retry

	// message matches the messages that have this code; nil if it is only assigned by
	// name. Reasons arrive here as text, from the token verifier, the auth callout and
	// the fan-out. Their first words are therefore fixed.
	message *regexp.Regexp
	start   string // source of the message pattern
}

func newCodeInfo(code Code, retry Retry, pattern string) CodeInfo {
	info := CodeInfo{Code: code, Retry: retry, start: pattern}
	if pattern != "" {
		info.message = regexp.MustCompile("^(?:" + pattern + ")")
	}
	return info
}

// codes is the table of codes for every transport.
var codes = withAPIErrors(withLimits([]CodeInfo{
	// Logins and tokens.
	newCodeInfo("no_token", RetryNewToken, `no token(:| given)`),
	newCodeInfo("token_too_long", RetryNewToken, `token too long`),
	newCodeInfo("token_malformed", RetryNewToken, `token malformed`),
	newCodeInfo("token_algorithm", RetryNewToken, `token has the wrong signature algorithm`),
	newCodeInfo("token_signature", RetryNewToken, `token has a wrong signature`),
	newCodeInfo("token_type", RetryNewToken, `token has the wrong type`),
	newCodeInfo("token_bad_claim", RetryNewToken, `token has a bad claim`),
	newCodeInfo("token_expired", RetryNewToken, `token expired`),
	newCodeInfo("token_revoked", RetryNewToken, `token revoked`),
	newCodeInfo("token_not_yet_valid", RetryBackoff, `token not yet valid`),
	newCodeInfo("token_no_expiry", RetryNewToken, `token has no expiry`),
	newCodeInfo("token_no_user", RetryNewToken, `token names no user`),
	newCodeInfo("token_bad_user", RetryNewToken, `token names an unusable user`),
	newCodeInfo("token_issuer", RetryNewToken, `token has the wrong issuer`),
	newCodeInfo("token_audience", RetryNewToken, `token has the wrong audience`),
	newCodeInfo("token_other_user", RetryNewToken, `the fresh token is another user`),
	newCodeInfo("user_blocked", RetryNever, `user blocked`),
	newCodeInfo(codeBadConversation, RetryNever, `bad conversation id`),
	newCodeInfo(codeUnauthorized, RetryNewToken, ""),

	// Subscriptions and requests.
	newCodeInfo(codeNotTheirs, RetryNever, `conversation .* is not found or not yours$`),
	newCodeInfo(codeAccessEnded, RetryNever, `your access to conversation .* has ended$`),
	newCodeInfo("not_granted", RetryNever, `the login does not cover|only status, presence and inbox subjects that`),
	newCodeInfo("not_served", RetryNever, `only status, presence and inbox subjects are`),
	newCodeInfo("bad_category", RetryNever, `this is no category`),
	newCodeInfo(codeCannotList, RetryNever, `the directory cannot list`),
	newCodeInfo("bad_queue", RetryNever, `the name of the queue group`),
	newCodeInfo("stream_reset", RetryBackoff, `statuses of .* are missing, as the server's data was reset`),
	newCodeInfo("statuses_missing", RetryBackoff, `statuses of .* are missing|what was stored on`),

	// Limits, besides the codes and messages that withLimits adds.
	newCodeInfo("too_many_categories", RetryRelease, `it covers \d+ more|a stream may have`),
	newCodeInfo("too_many_subscriptions", RetryRelease, `this connection has \d+ subscriptions|your connections have|you have \d+ queue groups`),
	newCodeInfo("too_many_conversations", RetryRelease, `this login has subscriptions`),
	newCodeInfo("too_many_requests", RetryBackoff, `\d+ requests wait`),
	newCodeInfo("run_held", RetryDelay, ""),

	// Closed connections and refused upgrades.
	newCodeInfo("expired", RetryNewToken, `grant expired`),
	newCodeInfo("server_stopping", RetryBackoff, `(the )?server is stopping`),
	newCodeInfo("no_answer", RetryBackoff, `no answer to a ping`),
	newCodeInfo("slow_consumer", RetryBackoff, `slow consumer`),
	newCodeInfo("access_unreadable", RetryBackoff, `access changed`),
	newCodeInfo(codeConnectTimeout, RetryBackoff, ""),
	newCodeInfo(codeProtocol, RetryNever, `CONNECT (is not valid JSON|must come first)|a connection is authenticated once`),
	newCodeInfo(codeBadHandshake, RetryNever, ""),
	newCodeInfo("origin_not_allowed", RetryNever, `this origin is not allowed`),
	newCodeInfo(codeOverloaded, RetryBackoff, `too many logins`),
	newCodeInfo(codeUnavailable, RetryBackoff, `the service is not available|the server (is starting|follows)|statuses cannot be delivered`),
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
		table = append(table, newCodeInfo(Code(e.Name), retry, ""))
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

// delay returns the retry_after to send with this code. Only RetryDelay has one.
func (c Code) delay(seconds int) int {
	if c.Retry() != RetryDelay {
		return 0
	}
	return max(1, seconds)
}
