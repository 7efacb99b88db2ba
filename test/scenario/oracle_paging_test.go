//go:build scenario

package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// paging is a history that was read backwards, until no older statuses were left.
type paging struct {
	name       string
	generation *generation
	opened     moment
	pages      []olderPage // the newest first
}

type olderPage struct {
	arrivals  []arrival // the status is nil for a run's deltas and events
	truncated bool
}

// checkPaging requires each status once and in order, unless the page that lacks it marks a gap.
func (r *record) checkPaging(p *paging) (problem string) {
	seen := map[*published]bool{}
	var oldest, newest uint64
	for _, page := range slices.Backward(p.pages) {
		for _, a := range page.arrivals {
			switch s := a.status; {
			case a.seq <= newest:
				return fmt.Sprintf("shows sequence %d after %d", a.seq, newest)
			case s == nil:
			case s.generation != p.generation:
				return fmt.Sprintf("shows %s, which belongs to another or a deleted conversation", s.text)
			case seen[s] || s.seq != 0 && s.seq != a.seq:
				return fmt.Sprintf("shows %s as sequence %d, but it is also stored as %d", s.text, a.seq, s.seq)
			case r.restore.hasUndone(s, p.opened):
				return fmt.Sprintf("shows %s, which the restore has undone", s.text)
			}
			seen[a.status] = true
			oldest = cmp.Or(oldest, a.seq)
			newest = a.seq
		}
	}
	for _, s := range p.generation.statuses {
		isDue := s.seq < newest || s.stored < p.opened-propagationLimit
		if s.seq == 0 || seen[s] || !isDue || r.restore.mayHaveUndone(s, p.opened) {
			continue
		}
		lacksEvidence := r.undated && (oldest == 0 || s.seq < oldest) // the server cannot know that it existed
		if !r.expires || !lacksEvidence && !p.pageFor(s.seq).truncated {
			return fmt.Sprintf("lacks %s with sequence %d", s.text, s.seq)
		}
	}
	return ""
}

// pageFor returns the page to which a sequence belongs.
func (p *paging) pageFor(seq uint64) olderPage {
	for _, page := range p.pages {
		if len(page.arrivals) > 0 && page.arrivals[0].seq <= seq {
			return page
		}
	}
	return p.pages[len(p.pages)-1]
}

func TestOracleFindsWrongPages(t *testing.T) {
	for _, c := range []struct {
		name      string
		pages     [][]int
		truncated int // the number of the page with the mark, or 0
		want      string
	}{
		{"every status", [][]int{{4, 5}, {2, 3}, {1}}, 0, ""},
		{"an overlap", [][]int{{3, 4, 5}, {1, 2, 3}}, 0, "sequence 3 after 3"},
		{"the wrong order", [][]int{{5, 4}, {1, 2, 3}}, 0, "sequence 4 after 5"},
		{"a hole between pages", [][]int{{4, 5}, {1, 2}}, 0, "lacks s3"},
		{"an early end", [][]int{{4, 5}, {2, 3}}, 0, "lacks s1"},
		{"an early end with a mark", [][]int{{4, 5}, {}}, 2, ""},
		{"a mark in another page", [][]int{{3, 5}, {2}}, 2, "lacks s4"},
		{"the newest is lost", [][]int{{1, 2, 3, 4}}, 0, "lacks s5"},
	} {
		e := newExample()
		e.expires = true
		p := &paging{generation: e.watch.generation, opened: 2 * time.Minute}
		for i, numbers := range c.pages {
			e.watch.arrivals = nil
			e.receive(numbers...)
			p.pages = append(p.pages, olderPage{e.watch.arrivals, c.truncated == i+1})
		}
		if got := e.checkPaging(p); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
