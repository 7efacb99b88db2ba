package external

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxUsers limits the users by whom the owners of a period are recognized.
	maxUsers = 8
	// maxPeriods limits ownersRecord.Earlier. Beyond it, the oldest periods are merged, and hidden from everybody.
	maxPeriods = 8
)

type users []status.UserID

func (us users) has(u status.UserID) bool { return slices.Contains(us, u) }

// with returns a copy with more users, as far as they fit.
func (us users) with(others ...status.UserID) users {
	us = slices.Clone(us)
	for _, u := range others {
		if u != "" && !us.has(u) && len(us) < maxUsers {
			us = append(us, u)
		}
	}
	return us
}

// ownersRecord is what is stored about an id that the directory has dropped. Its methods return changed copies.
type ownersRecord struct {
	Generation string    `json:"generation,omitempty"` // a deletion voids the record
	Users      users     `json:"users,omitempty"`      // of the current period
	GoneAt     time.Time `json:"gone_at,omitzero"`     // zero unless the id is missing
	Earlier    []period  `json:"earlier,omitempty"`
}

// period is the stored form of a cutoff.Period.
type period struct {
	Users    users     `json:"users"`
	End      string    `json:"end"`
	Left     time.Time `json:"left"`
	IsHidden bool      `json:"hidden,omitempty"`
}

func parseOwners(text, generation string) (r ownersRecord) {
	if text == "" || json.Unmarshal([]byte(text), &r) != nil || r.Generation != generation {
		return ownersRecord{Generation: generation}
	}
	return r
}

func (r ownersRecord) String() string {
	data, _ := json.Marshal(r) // strings and times of this century always encode
	return string(data)
}

// gone notes that the id is missing. known are the users whom this node has seen in it.
func (r ownersRecord) gone(known users, now time.Time) ownersRecord {
	if len(r.Earlier) == 0 { // otherwise known may have users of several periods
		r.Users = r.Users.with(known...)
	}
	if len(r.Users) > 0 && r.GoneAt.IsZero() {
		r.GoneAt = now
	}
	return r
}

// back notes that the id has returned with its users.
func (r ownersRecord) back() ownersRecord {
	r.GoneAt = time.Time{}
	if len(r.Earlier) == 0 {
		r.Users = nil
	}
	return r
}

// passedTo ends the current period, and shows only those of the next users. next is empty if they are new.
// A period in which no user was seen does not end, and so goes to the next users.
func (r ownersRecord) passedTo(next users, end cutoff.Cutoff) ownersRecord {
	r.Earlier = slices.Clone(r.Earlier)
	if len(r.Users) > 0 {
		left := r.GoneAt
		if left.IsZero() {
			left = end.Time
		}
		r.Earlier = append(r.Earlier, period{Users: r.Users, End: end.String(), Left: left})
	}
	if len(r.Earlier) > maxPeriods {
		r.Earlier = r.Earlier[1:]
		r.Earlier[0].Users = nil
	}
	for i, p := range r.Earlier {
		r.Earlier[i].IsHidden = !slices.ContainsFunc(p.Users, next.has)
	}
	if !slices.ContainsFunc(r.Earlier, func(p period) bool { return p.IsHidden }) {
		r.Earlier = nil
	}
	r.Users = next
	return r.back()
}

// joined adds a user to the current period. A user of a hidden period is left out, so that this period can return.
func (r ownersRecord) joined(u status.UserID) ownersRecord {
	if !slices.ContainsFunc(r.Earlier, func(p period) bool { return p.IsHidden && p.Users.has(u) }) {
		r.Users = r.Users.with(u)
	}
	return r
}

func (r ownersRecord) periods() *cutoff.Periods {
	if len(r.Earlier) == 0 {
		return nil
	}
	all := make([]cutoff.Period, len(r.Earlier))
	for i, p := range r.Earlier {
		all[i] = cutoff.Period{End: cutoff.Parse(p.End), Left: p.Left, IsHidden: p.IsHidden}
	}
	return &cutoff.Periods{All: all}
}
