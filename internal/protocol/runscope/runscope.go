// Package runscope decides which statuses belong to a run or to its steps. The fan-out and the history
// apply it to a read-only link that names a run. See ADR 0046.
//
// A status names only its own run. A step's events also name the parent, and the owner of the runs gives
// the step's other statuses the header HeaderParent. A stored status therefore says where it belongs.
package runscope

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// HeaderParent has the Mark of a step's parent. Only the server sets it.
const HeaderParent = "Status-Parent"

// markBytes makes it infeasible to find two ids with the same mark.
const markBytes = 16

// Mark returns the value of HeaderParent for the steps of a run, or "" if run is empty. It is short, whatever
// the id.
func Mark(run string) string {
	if run == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(run))
	return base64.RawURLEncoding.EncodeToString(sum[:markBytes])
}

// Origin says where a status belongs. It is zero for a status that names no run.
type Origin struct {
	run        string
	parentMark string // empty unless the status says that its run is a step
	isUnmarked bool   // a started run has accepted it, so it may be a step's status from before HeaderParent
}

// OriginOf parses a stored status.
func OriginOf(h natsproto.Header, data []byte) Origin {
	o := Origin{run: status.RunFieldsOf(data).Run}
	switch string(h.Value(status.HeaderRun)) {
	case "":
	case status.RunHeaderEvent:
		var event struct{ Metadata struct{ Parent string } }
		_ = json.Unmarshal(data, &event) // the server has written it
		o.parentMark = Mark(event.Metadata.Parent)
	default:
		o.parentMark = h.Get(HeaderParent)
		o.isUnmarked = o.parentMark == ""
	}
	return o
}

// Scope is one run with its steps. It is immutable. A nil Scope is the whole conversation.
type Scope struct {
	run, mark string
	steps     Steps
}

// Steps lists a run's steps at one time. It identifies their statuses that were stored without HeaderParent,
// by release 0.9 or earlier. Before a step's start, and after the list was made, its id may be another run's.
type Steps struct {
	StartedAt map[string]time.Time // by id
	ListedAt  time.Time
}

// New returns the scope of a run, which need not exist.
func New(run string, steps Steps) *Scope { return &Scope{run: run, mark: Mark(run), steps: steps} }

// Selects reports whether the scope has a stored status.
func (s *Scope) Selects(h natsproto.Header, data []byte, storedAt time.Time) bool {
	return s == nil || s.Has(OriginOf(h, data), func() time.Time { return storedAt })
}

// Has is Selects for a status that was parsed once for many scopes. s must not be nil.
func (s *Scope) Has(o Origin, storedAt func() time.Time) bool {
	if o.run == s.run || o.parentMark == s.mark {
		return true
	}
	startedAt, isStep := s.steps.StartedAt[o.run]
	if !isStep || !o.isUnmarked {
		return false
	}
	at := storedAt()
	return !at.Before(startedAt) && !at.After(s.steps.ListedAt)
}

// Run returns the id of the scope's run, or "" for the whole conversation.
func (s *Scope) Run() string {
	if s == nil {
		return ""
	}
	return s.run
}
