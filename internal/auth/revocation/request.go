package revocation

import (
	"fmt"
	"time"

	"github.com/statuswire/statuswire/status"
)

// DefaultRetention is how long a revocation is kept if the tokens' expiry is not given.
// MaxRetention is the upper limit.
const (
	DefaultRetention = 365 * 24 * time.Hour
	MaxRetention     = 10 * DefaultRetention
)

// Tokens selects either all tokens of a user or one token by id.
type Tokens struct {
	User    status.UserID `json:"user,omitempty"`
	TokenID string        `json:"jti,omitempty"` // the jti claim
}

// Entry returns the entry to pass to List.GiveBack to remove the revocation. Errors:
// ErrInvalid.
func (t Tokens) Entry() (Entry, error) {
	if (t.User == "") == (t.TokenID == "") {
		return Entry{}, fmt.Errorf("%w: specify exactly one of a user and a token id", ErrInvalid)
	}
	e := Entry{User: t.User, TokenID: t.TokenID, Until: time.Unix(2, 0)}
	if t.User != "" {
		e.Before = time.Unix(1, 0)
	}
	return e, e.Validate()
}

// Request revokes one token, or all tokens of a user whose iat claim is before a given time.
type Request struct {
	Tokens
	Before time.Time `json:"before,omitzero"` // only with User; default now
	// Until is when the last of the tokens expires. Default: DefaultRetention from now, or from
	// Before if that is later.
	Until time.Time `json:"until,omitzero"`
}

// Entry returns the revocation entry to pass to List.Take. by is the name of the requesting
// key. Errors: ErrInvalid.
func (r Request) Entry(now time.Time, by string) (Entry, error) {
	e, err := r.Tokens.Entry()
	if err != nil {
		return Entry{}, err
	}
	e.By = by
	e.Before = r.Before
	e.Until = r.Until
	if e.User != "" && e.Before.IsZero() {
		e.Before = now
	}
	from := maxTime(now, e.Before)
	if e.Until.IsZero() {
		e.Until = from.Add(DefaultRetention)
	}
	if !e.Until.After(from) || e.Until.After(now.Add(MaxRetention)) {
		return Entry{}, fmt.Errorf("%w: until is %s: it must be the tokens' expiry time, in the future, later than before, and within ten years",
			ErrInvalid, e.Until.UTC().Format(time.RFC3339))
	}
	return e, e.Validate()
}
