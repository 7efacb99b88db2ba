package identity

import (
	"encoding/json"
	"errors"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// claims holds the registered claims of a token (RFC 7519 section 4.1). Absent times are zero.
type claims struct {
	user                       status.UserID
	id                         string
	audience                   []string
	expires, notBefore, issued time.Time
}

// claimRules are the requirements on a token's claims, independent of its signature.
type claimRules struct {
	audiences        []string      // the token must name one; if empty, it must name none
	audienceClaim    string        // the claim that holds the audience
	leeway           time.Duration // tolerance after exp
	maxClockAhead    time.Duration // tolerance before nbf and iat
	userClaim        string        // the claim that holds the user id
	allowNumericUser bool          // the user id may be an integer
	conversations    conversationsRule
}

// names returns the claims that the rules read.
func (r claimRules) names() []string {
	names := []string{"iss", "exp", "nbf", "iat", "jti", r.audienceClaim, r.userClaim}
	if r.conversations.isRead() {
		names = append(names, r.conversations.path[0])
	}
	return names
}

// identify validates the claims of a token with a valid signature and returns its identity. The
// exp and user claims are required, and so is iat if tokens give access. Other registered
// claims are enforced if present and must have the right type. All remaining claims are ignored.
// With an error, only the user is set.
func (r claimRules) identify(fields map[string]json.RawMessage, now time.Time) (Identity, *TokenError) {
	c, err := r.readClaims(fields)
	if err == nil {
		err = r.check(c, now)
	}
	id := Identity{User: c.user, Expires: c.expires.Add(r.leeway), TokenID: c.id, Issued: c.issued}
	if err == nil {
		id.Conversations, err, _ = r.conversations.read(fields)
	}
	if err != nil {
		return Identity{User: c.user}, err
	}
	if r.conversations.isRead() {
		id.Conversations = id.Conversations.IssuedBy(c.issued).IssuedBy(now) // the issuer's clock may be ahead
	}
	return id, nil
}

func (r claimRules) check(c claims, now time.Time) *TokenError {
	switch {
	case c.expires.IsZero():
		return ErrMissingExpiry
	case !now.Before(c.expires.Add(r.leeway)):
		return ErrExpired
	case now.Before(c.notBefore.Add(-r.maxClockAhead)), now.Before(c.issued.Add(-r.maxClockAhead)):
		return ErrNotYetValid
	case len(r.audiences) > 0 && !slices.ContainsFunc(c.audience, func(a string) bool { return slices.Contains(r.audiences, a) }):
		return ErrWrongAudience
	case len(r.audiences) == 0 && slices.ContainsFunc(c.audience, func(a string) bool { return a != "" }):
		return ErrUnexpectedAudience
	case c.user == "":
		return ErrMissingUser
	case r.conversations.isRead() && c.issued.Unix() <= 0: // a zero value was not set either
		return ErrMissingIssuedAt
	}
	return nil
}

// readObject reads the named claims of a payload in base64url. A claim that is null is
// absent.
func readObject(segment string, names []string) (map[string]json.RawMessage, *TokenError) {
	payload, err := decodeSegment(segment)
	if err != nil {
		return nil, ErrBadClaims
	}
	fields, err := strictjson.Select(payload, names...)
	switch {
	case errors.Is(err, strictjson.ErrDuplicateField):
		return nil, ErrDuplicateClaim
	case err != nil:
		return nil, ErrBadClaims
	}
	return fields, nil
}

// readClaims parses the registered claims and the user.
func (r claimRules) readClaims(fields map[string]json.RawMessage) (c claims, tokenErr *TokenError) {
	if c.user, tokenErr = r.readUser(fields); tokenErr != nil {
		return c, tokenErr
	}
	for _, read := range []func(*claims, map[string]json.RawMessage) *TokenError{
		(*claims).readTimes, (*claims).readIssuer, r.readAudience, (*claims).readID,
	} {
		if tokenErr := read(&c, fields); tokenErr != nil {
			return c, tokenErr
		}
	}
	return c, nil
}

// wholeNumber matches an integer in canonical form.
var wholeNumber = regexp.MustCompile(`^(0|-?[1-9][0-9]*)$`)

func (r claimRules) readUser(fields map[string]json.RawMessage) (status.UserID, *TokenError) {
	raw, present := fields[r.userClaim]
	if !present {
		return "", nil
	}
	name, ok := strictjson.Text(raw)
	if !ok && r.allowNumericUser && wholeNumber.Match(raw) {
		name = string(raw)
		ok = true
	}
	switch {
	case !ok:
		return "", ErrUserNotString
	case name == "":
		return "", nil
	case strings.ContainsRune(name, utf8.RuneError):
		// An unpaired surrogate decodes to U+FFFD, which would make distinct users equal.
		return "", ErrBadUser
	}
	user, err := status.ParseUserID(name)
	if err != nil {
		return "", ErrBadUser // err would quote the claim
	}
	return user, nil
}

func (c *claims) readTimes(fields map[string]json.RawMessage) *TokenError {
	for _, claim := range []struct {
		name string
		to   *time.Time
		bad  *TokenError
	}{
		{"exp", &c.expires, ErrBadExpiry},
		{"nbf", &c.notBefore, ErrBadNotBefore},
		{"iat", &c.issued, ErrBadIssuedAt},
	} {
		raw, present := fields[claim.name]
		if !present {
			continue
		}
		var ok bool
		if *claim.to, ok = numericDate(raw); !ok {
			return claim.bad
		}
	}
	return nil
}

func (*claims) readIssuer(fields map[string]json.RawMessage) *TokenError {
	raw, present := fields["iss"]
	if _, ok := strictjson.Text(raw); present && !ok {
		return ErrBadIssuer
	}
	return nil
}

func (r claimRules) readAudience(c *claims, fields map[string]json.RawMessage) *TokenError {
	raw, present := fields[r.audienceClaim]
	if !present {
		return nil
	}
	if one, ok := strictjson.Text(raw); ok {
		c.audience = []string{one}
		return nil
	}
	var ok bool
	if c.audience, ok = strictjson.Texts(raw); !ok {
		return ErrBadAudience
	}
	return nil
}

func (c *claims) readID(fields map[string]json.RawMessage) *TokenError {
	raw, present := fields["jti"]
	if !present {
		return nil
	}
	var ok bool
	if c.id, ok = strictjson.Text(raw); !ok {
		return ErrBadID
	}
	if len(c.id) > maxTokenIDBytes {
		c.id = ""
	}
	return nil
}

// maxTokenIDBytes is the maximum length of a jti. A longer one is ignored.
const maxTokenIDBytes = 256

// maxUnixSeconds is the end of the year 9999, the latest time that RFC 3339 can represent.
const maxUnixSeconds = 253402300799

// numericDate parses a NumericDate (RFC 7519 section 2): seconds since 1970, as a number or a
// numeric string. A time after the year 9999 is rejected, because an exp in milliseconds would
// never expire. A time before 1970, such as the zero time of Go or .NET, counts as 1970.
func numericDate(raw json.RawMessage) (time.Time, bool) {
	var number json.Number
	if json.Unmarshal(raw, &number) != nil {
		return time.Time{}, false
	}
	f, err := number.Float64()
	if err != nil || f > maxUnixSeconds {
		return time.Time{}, false
	}
	seconds, fraction := math.Modf(max(f, 0))
	return time.Unix(int64(seconds), int64(fraction*float64(time.Second))), true
}
