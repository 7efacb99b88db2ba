//go:build scenario

package scenario

import (
	"fmt"
	"math"
	"time"
)

// moment is a time since the start. The test notes a beginning before it acts, and a confirmation
// or an arrival afterwards, so a slow machine never makes a correct server look wrong.
type moment = time.Duration

const (
	always moment = -time.Hour
	never  moment = math.MaxInt64
)

func format(m moment) string { return fmt.Sprintf("%.3fs", m.Seconds()) }

// record is all that the oracle knows.
type record struct {
	expires    bool                  // retention removes statuses
	undated    bool                  // the directory does not know when a conversation began
	replicated bool                  // the streams have replicas
	statuses   map[string]*published // by text
	watches    []*watch
	denials    []*denial
	services   []*service
	pagings    []*paging
	answers    []*answer
	sharedRuns []*sharedRun
	restore    *restore    // nil until a backup is restored
	nodeFaults []moment    // each beginning and each repair
	violations []violation // those that an operation or a client has noticed itself
	end        moment      // when the publishers stopped
	due        moment      // the pages have had time to receive what was sent before
}

// generation is a conversation from its creation to its deletion.
type generation struct {
	id       string
	created  moment
	deleted  moment // when the deletion was confirmed
	statuses []*published
}

// published is a status, or a word of a run's text.
type published struct {
	text       string // unique
	generation *generation
	category   string
	inRun      bool
	sent       moment // the first attempt
	stored     moment // the acknowledgement or the first arrival
	seq        uint64 // 0 until the acknowledgement or a page has named it
}

// page is one page load, with one login.
type page struct {
	id      string // also of its tokens
	name    string
	user    string
	kind    pageKind
	link    *link
	opened  moment
	watches []*watch
	close   func()
}

// watch is a page's subscription to one conversation.
type watch struct {
	page       *page
	generation *generation
	categories []string
	// The page must receive the statuses that are sent after ready. That ends at released, when it
	// is closed or may lose access. A page that was opened without access is always released.
	ready, released moment
	arrivals        []arrival
	gaps            []gap
}

func (w *watch) String() string { return w.page.name + " on " + w.generation.id }

type arrival struct {
	status *published
	seq    uint64 // 0 if the page does not show it
	at     moment
}

// gap is a report that statuses are missing.
type gap struct {
	category string // "" for all
	first    uint64 // the first available sequence; 0 if the page does not show it
	at       moment
}

// denial is a time in which somebody certainly has no access.
type denial struct {
	user         string
	page         *page  // nil for all of the user's pages
	conversation string // "" for all
	cause        string
	from         moment // when the loss was confirmed
	until        moment // when a request to give access again began
}

// service is a publisher that publishes all the time.
type service struct {
	link     *link
	started  moment
	statuses []*published
}

type rule string

const (
	ruleAccess   rule = "nobody receives what was published after their loss of access, or what was deleted"
	ruleDelivery rule = "everybody with access has every status or was told of the gap, and a completed run has exactly its text"
	ruleRecovery rule = "a minute after a fault begins, every client that can reach a healthy node is working"
)

type violation struct {
	rule  rule
	at    moment
	about []string // the user and the conversation, whose operations are printed
	text  string
}
