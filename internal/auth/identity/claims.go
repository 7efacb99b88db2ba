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

// claims are the registered claims of a token (RFC 7519 section 4.1). A time that
// is not there is zero.
type claims struct {
	user                       status.UserID
	id                         string
	audience                   []string
	expires, notBefore, issued time.Time
}

// claimRules are what a token must say, whoever signed it and however.
type claimRules struct {
	audiences        []string      // of which the token must name one; none is not checked
	audienceClaim    string        // the claim that names it
	leeway           time.Duration // after exp
	maxClockAhead    time.Duration // before nbf and iat
	userClaim        string        // the claim that holds the user id
	allowNumericUser bool          // which may be a whole number
}

// names are the claims that the rules read.
func (r claimRules) names() []string {
	return []string{"iss", "exp", "nbf", "iat", "jti", r.audienceClaim, r.userClaim}
}

// identify reads the claims of a token whose signature is good and says for whom
// it speaks now. The claims exp and the user's are required; the other registered ones
// are honoured where they are, and what they are must fit in any case. All others
// are the application's own.
func (r claimRules) identify(fields map[string]json.RawMessage, now time.Time) (Identity, *TokenError) {
	c, err := r.readClaims(fields)
	if err != nil {
		return Identity{}, err
	}
	switch {
	case c.expires.IsZero():
		return Identity{}, ErrMissingExpiry
	case !now.Before(c.expires.Add(r.leeway)):
		return Identity{}, ErrExpired
	case now.Before(c.notBefore.Add(-r.maxClockAhead)), now.Before(c.issued.Add(-r.maxClockAhead)):
		return Identity{}, ErrNotYetValid
	case len(r.audiences) > 0 && !slices.ContainsFunc(c.audience, func(a string) bool { return slices.Contains(r.audiences, a) }):
		return Identity{}, ErrWrongAudience
	case c.user == "":
		return Identity{}, ErrMissingUser
	}
	return Identity{User: c.user, Expires: c.expires.Add(r.leeway), TokenID: c.id, Issued: c.issued}, nil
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
	case errors.Is(err, strictjson.ErrTwice):
		return nil, ErrDuplicateClaim
	case err != nil:
		return nil, ErrBadClaims
	}
	return fields, nil
}

// readClaims reads what is registered, and the user.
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

// wholeNumber is a number whose digits are its one form.
var wholeNumber = regexp.MustCompile(`^(0|-?[1-9][0-9]*)$`)

func (r claimRules) readUser(fields map[string]json.RawMessage) (status.UserID, *TokenError) {
	raw, present := fields[r.userClaim]
	if !present {
		return "", nil
	}
	name, ok := strictjson.Text(raw)
	if !ok && r.allowNumericUser && wholeNumber.Match(raw) {
		name, ok = string(raw), true
	}
	switch {
	case !ok:
		return "", ErrUserNotString
	case name == "":
		return "", nil
	case strings.ContainsRune(name, utf8.RuneError):
		// Half of a surrogate pair is read as U+FFFD: two users would be one.
		return "", ErrBadUser
	}
	user, err := status.ParseUserID(name)
	if err != nil {
		return "", ErrBadUser // err quotes the claim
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

// maxTokenIDBytes bounds what is kept of a token.
const maxTokenIDBytes = 256

// lastSecond is the end of the year 9999, the last that RFC 3339 can write.
const maxUnixSeconds = 253402300799

// numericDate reads a NumericDate (RFC 7519 section 2): seconds since 1970, as a number
// or as a string that holds one. A time after the year 9999 is rejected: an exp in
// milliseconds would never end. A time before 1970, such as the zero time of Go or .NET,
// counts as 1970.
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
