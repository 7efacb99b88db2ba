package latest

import (
	"cmp"
	"hash/maphash"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/status"
)

// details is what an entry shows besides its status.
type details struct {
	summary    *catalog.Summary // nil if the conversation has no runs, or they are not known
	summarized bool             // the first summary has arrived or failed
	// plain is the last plain status until its preview is needed. Only the line is kept after that.
	plain     *update
	plainLine string
	plainSeq  uint64

	nextChangeAt time.Time // when the next changed event may be sent, unless it is urgent
	outdated     bool      // the client may have other details
	urgent       bool      // because of a run's event
	sent         uint64    // hash of the details that the client has
}

var detailsSeed = maphash.MakeSeed()

// notePlain remembers a status for the preview, if it is the newest plain one.
func (d *details) notePlain(u *update) {
	if u.isPlain() && u.sequence > d.plainSeq {
		d.plain = u
		d.plainSeq = u.sequence
	}
}

type openRun struct {
	ID          string          `json:"id"`
	State       status.RunState `json:"state"`
	Title       string          `json:"title"`
	CanControl  bool            `json:"can_control"`
	Queued      bool            `json:"queued,omitempty"`
	WaitingStep string          `json:"waiting_step,omitempty"`
	CanAnswer   *bool           `json:"can_answer,omitempty"` // only if CanControl does not decide that
}

func openRunFor(r catalog.OpenRun, user status.UserID) openRun {
	v := openRun{ID: r.ID, State: r.State, Title: r.Title, CanControl: r.ControlledBy(user), Queued: r.Queued, WaitingStep: r.WaitingStep}
	if r.Approvers != nil {
		v.CanAnswer = new(slices.Contains(r.Approvers, user))
	}
	return v
}

// takeDetailsLocked returns the entry's details as JSON fields, each after a comma, and whether
// they differ from those of the previous call.
func (f *Feed) takeDetailsLocked(e *entry) (fields string, changed bool) {
	var v struct {
		Title   string    `json:"title,omitempty"`
		Preview string    `json:"preview,omitempty"`
		Runs    []openRun `json:"runs,omitempty"`
	}
	if title := f.hub.deps.Title; title != nil {
		v.Title = title(e.id)
	}
	if e.plain != nil {
		e.plainLine = cmp.Or(e.plain.preview(), e.plainLine)
		e.plain = nil
	}
	v.Preview = e.plainLine
	viewer, isViewer := f.sink.(RunViewer)
	if s := e.summary; s != nil && isViewer && viewer.MaySeeRuns(e.id) {
		if v.Preview == "" || s.PreviewSeq > e.plainSeq {
			v.Preview = cmp.Or(s.Preview, v.Preview)
		}
		v.Preview = cmp.Or(s.Question, v.Preview)
		for _, r := range s.Open {
			v.Runs = append(v.Runs, openRunFor(r, f.req.User))
		}
	}
	if object, _ := strictjson.Encode(v); len(object) > len("{}") { // strings always encode
		fields = "," + string(object[1:len(object)-1])
	}
	before := e.sent
	e.sent = maphash.String(detailsSeed, fields)
	e.outdated = false
	e.urgent = false
	return fields, e.sent != before
}

// setSummary gives the entry the result of a request for its summary, which is nil after a failure.
func (f *Feed) setSummary(e *entry, s *catalog.Summary, urgent bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	e.summarized = true
	if s != nil && (e.summary != nil || !s.ActiveAt.IsZero()) {
		e.summary = s
		e.outdated = true
		e.urgent = e.urgent || urgent
	}
	f.sendLocked(e)
	f.sendReadyLocked()
}
