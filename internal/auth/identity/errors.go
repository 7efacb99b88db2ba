package identity

// TokenError reports why a token was rejected. This package returns only the variables below,
// so errors.Is works. Reason is a fixed text that contains no part of the token and is safe to
// show.
type TokenError struct {
	// Reason says what was wrong and how to fix it, in lower case.
	Reason string
	// Signed is true if the signature was valid but the content was not. The application issued
	// such a token, so it is not a guessing attempt.
	Signed bool
}

// Error implements error.
func (e *TokenError) Error() string { return e.Reason }

// Errors for tokens whose signature has not been verified.
var (
	ErrEmpty          = &TokenError{Reason: "no token given: connect with the application's token as auth_token or pass"}
	ErrTooLong        = &TokenError{Reason: "token too long: at most 65536 bytes are allowed"}
	ErrMalformed      = &TokenError{Reason: "token malformed: it is not a signed JWT"}
	ErrBadHeader      = &TokenError{Reason: "token malformed: its header must be one JSON object in UTF-8, of at most 8192 bytes, with each name once"}
	ErrCritical       = &TokenError{Reason: "token malformed: its crit header requires an extension, and none is supported"}
	ErrWrongAlgorithm = &TokenError{Reason: "token has the wrong signature algorithm: sign it with a configured algorithm"}
	ErrUnknownIssuer  = &TokenError{Reason: "token has the wrong issuer: iss must appear once and name a configured issuer"}
	ErrWrongSignature = &TokenError{Reason: "token has a wrong signature: it was not signed with a configured key"}
)

// Errors for tokens with a valid signature.
var (
	ErrBadClaims      = &TokenError{Signed: true, Reason: "token malformed: its claims must be one JSON object in UTF-8"}
	ErrDuplicateClaim = &TokenError{Signed: true, Reason: "token has a bad claim: a claim appears twice; claim names are case-sensitive and must be unique"}
	ErrBadExpiry      = &TokenError{Signed: true, Reason: "token has a bad claim: exp must be a number, seconds since 1970 up to 253402300799, not milliseconds"}
	ErrBadNotBefore   = &TokenError{Signed: true, Reason: "token has a bad claim: nbf must be a number, seconds since 1970 up to 253402300799, not milliseconds"}
	ErrBadIssuedAt    = &TokenError{Signed: true, Reason: "token has a bad claim: iat must be a number, seconds since 1970 up to 253402300799, not milliseconds"}
	ErrBadIssuer      = &TokenError{Signed: true, Reason: "token has a bad claim: iss must be a string"}
	ErrBadAudience    = &TokenError{Signed: true, Reason: "token has a bad claim: aud must be a string or a list of strings"}
	ErrBadID          = &TokenError{Signed: true, Reason: "token has a bad claim: jti must be a string"}
	ErrWrongType      = &TokenError{Signed: true, Reason: "token has the wrong type: the typ of its header must be JWT or at+jwt, or be left out"}
	ErrExpired        = &TokenError{Signed: true, Reason: "token expired: get a fresh one"}
	ErrNotYetValid    = &TokenError{Signed: true, Reason: "token not yet valid: check the clocks of the issuer and of this server"}
	ErrMissingExpiry  = &TokenError{Signed: true, Reason: "token has no expiry: set the claim exp"}
	ErrMissingUser    = &TokenError{Signed: true, Reason: "token names no user: set the claim that holds the user id, which is sub by default"}
	ErrUserNotString  = &TokenError{Signed: true, Reason: `token names an unusable user: its claim must be a string, "42" instead of 42; integers are accepted only if the server is configured for them`}
	ErrBadUser        = &TokenError{Signed: true, Reason: "token names an unusable user: its claim must be 1 to 256 bytes of UTF-8 without control characters"}
	ErrWrongAudience  = &TokenError{Signed: true, Reason: "token has the wrong audience: check the claim aud and the server's configuration"}

	ErrUnexpectedAudience = &TokenError{Signed: true, Reason: "token has the wrong audience: it has the claim aud, so set the server's audience to that value"}
)

// Errors for tokens that list their conversations.
var (
	ErrMissingIssuedAt      = &TokenError{Signed: true, Reason: "token has a bad claim: iat is missing; set it to the time of signing, so that access can be revoked"}
	ErrConversationsNotList = &TokenError{Signed: true, Reason: `token has a bad claim: its conversations must be a list of strings, such as ["c1", "alice-*"]`}
	ErrBadConversation      = &TokenError{Signed: true, Reason: "token has a bad claim: each of its conversations must be a valid id, or the start of one followed by *"}
	ErrTooManyConversations = &TokenError{Signed: true, Reason: "token has a bad claim: it lists more than 1000 conversations; use a prefix"}
	ErrAllConversations     = &TokenError{Signed: true, Reason: "token has a bad claim: a bare * among its conversations needs the setting directory.allow_all"}
)
