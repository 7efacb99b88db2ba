//go:build scenario

package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	recoveryLimit = time.Minute
	// propagationLimit is how long a node may take to learn of a change, or to notice that it cannot.
	// Until then, it may refuse a new member, or show a new page of a removed member what was published
	// before the removal. It never applies to what was published afterwards.
	propagationLimit = 15 * time.Second
)

// check returns the violations of the three rules, at most one per rule and client, oldest first.
func (r *record) check() []violation {
	all := slices.Clone(r.violations)
	for _, w := range r.watches {
		about := []string{w.page.user, w.generation.id}
		add := func(rule rule, at moment, problem string) {
			if problem != "" {
				all = append(all, violation{rule, at, about, w.String() + " " + problem})
			}
		}
		at, problem := r.checkAccess(w)
		add(ruleAccess, at, problem)
		at, problem = r.checkDelivery(w, r.due)
		add(ruleDelivery, at, problem)
		at, problem = r.checkPageRecovery(w)
		add(ruleRecovery, at, problem)
	}
	for _, s := range r.services {
		var progress []moment
		for _, status := range s.statuses {
			progress = append(progress, status.stored)
		}
		at, problem := r.checkRecovery(s.link, s.started, r.end, progress)
		if problem != "" {
			all = append(all, violation{ruleRecovery, at, nil, s.link.name + " " + problem})
		}
	}
	for _, p := range r.pagings {
		if problem := r.checkPaging(p); problem != "" {
			all = append(all, violation{ruleDelivery, p.opened, []string{p.generation.id}, p.name + " " + problem})
		}
	}
	for _, a := range r.answers {
		if problem := r.checkAnswer(a); problem != "" {
			all = append(all, violation{ruleDelivery, a.completed, []string{a.conversation}, a.name + " " + problem})
		}
	}
	for _, s := range r.sharedRuns {
		if problem := checkSharedRun(s); problem != "" {
			all = append(all, violation{ruleAccess, s.opened, []string{s.step.conversation}, s.name + " " + problem})
		}
	}
	slices.SortStableFunc(all, func(a, b violation) int { return cmp.Compare(a.at, b.at) })
	return all
}

func (r *record) checkAccess(w *watch) (at moment, problem string) {
	denials := slices.DeleteFunc(slices.Clone(r.denials), func(d *denial) bool {
		return d.user != w.page.user || d.page != nil && d.page != w.page
	})
	count := 0
	var last moment
	for _, a := range w.arrivals {
		if why := r.whyForbidden(w.page, a, denials); why != "" {
			count++
			last = a.at
			if count == 1 {
				at = a.at
				problem = fmt.Sprintf("received %s, published at %s, %s", a.status.text, format(a.status.sent), why)
			}
		}
	}
	if count > 1 {
		problem += fmt.Sprintf(" (and %d more until %s)", count-1, format(last))
	}
	return at, problem
}

func (r *record) whyForbidden(p *page, a arrival, denials []*denial) string {
	g := a.status.generation
	if p.opened > g.deleted {
		return fmt.Sprintf("although %s was deleted at %s, before the page was opened", g.id, format(g.deleted))
	}
	if r.restore.hasUndone(a.status, p.opened) {
		return fmt.Sprintf("although the restore at %s undid it, before the page was opened", format(r.restore.ended))
	}
	for _, d := range denials {
		applies := (d.conversation == "" || d.conversation == g.id) && a.at < d.until
		switch {
		case applies && d.from == always:
			return "without ever having access"
		case applies && a.status.sent > d.from:
			return fmt.Sprintf("after %s was confirmed at %s", d.cause, format(d.from))
		case applies && p.opened > d.from+propagationLimit:
			return fmt.Sprintf("in a page that was opened long after %s at %s", d.cause, format(d.from))
		}
	}
	return ""
}

// checkDelivery checks the order and the gaps of what a page received while it had access. If it
// still has, it must also have received all statuses that were sent before due.
func (r *record) checkDelivery(w *watch, due moment) (at moment, problem string) {
	arrivals := map[string][]arrival{}
	for _, a := range w.arrivals {
		switch s := a.status; {
		case a.at >= w.released || s.inRun:
		case s.generation.id != w.generation.id || !slices.Contains(w.categories, s.category):
			return a.at, fmt.Sprintf("received %s of %s.%s, which it has not subscribed to", s.text, s.generation.id, s.category)
		case a.seq != 0 && a.seq != s.seq:
			return a.at, fmt.Sprintf("received %s of %s as sequence %d, but it is also stored as %d", s.text, s.category, a.seq, s.seq)
		case s.seq != 0 && s.generation == w.generation:
			arrivals[s.category] = append(arrivals[s.category], a)
		}
	}
	if w.released == never && w.ready == never && w.page.opened < due {
		return r.end, "has never subscribed"
	}
	for _, category := range w.categories {
		if at, problem := r.checkSubject(w, category, arrivals[category], due); problem != "" {
			return at, problem
		}
	}
	return 0, ""
}

func (r *record) checkSubject(w *watch, category string, arrivals []arrival, due moment) (at moment, problem string) {
	seen := map[*published]bool{}
	var newest arrival
	for _, a := range arrivals {
		switch {
		case seen[a.status] && w.page.kind.exactlyOnce:
			return a.at, "received " + a.status.text + " twice"
		case seen[a.status]:
		case newest.status != nil && a.status.seq < newest.status.seq:
			return a.at, "received " + a.status.text + " after " + newest.status.text
		default:
			newest = a
		}
		seen[a.status] = true
	}
	var missing []*published
	for _, s := range w.generation.statuses {
		if s.category != category || s.seq == 0 || seen[s] || r.restore.mayHaveUndone(s, w.page.opened) {
			continue
		}
		hasBegun := s.sent > w.ready || len(arrivals) > 0 && s.seq > arrivals[0].status.seq
		isSkipped := newest.status != nil && s.seq < newest.status.seq
		isDue := w.released == never && s.sent < due
		// The server cannot know of a status that expired before a page without a position asked.
		precedesAll := len(w.arrivals) == 0 || s.seq < w.arrivals[0].status.seq
		lacksEvidence := r.expires && r.undated && w.page.kind.fromStart && s.sent < w.page.opened && precedesAll
		if hasBegun && (isSkipped || isDue) && !lacksEvidence && !r.wasToldOfGap(w, s) {
			missing = append(missing, s)
		}
	}
	if len(missing) == 0 {
		return 0, ""
	}
	first := missing[0]
	return first.stored, fmt.Sprintf("lacks %d statuses of %s, first %s with sequence %d, published at %s%s",
		len(missing), category, first.text, first.seq, format(first.sent), describeNeighbours(w, first.seq))
}

// describeNeighbours names what a page received, in any category, before and after a sequence.
func describeNeighbours(w *watch, seq uint64) string {
	var before, after string
	for _, a := range w.arrivals {
		switch {
		case a.status.seq == 0:
		case a.status.seq < seq:
			before = fmt.Sprintf("; it got %d at %s", a.status.seq, format(a.at))
		case after == "":
			after = fmt.Sprintf("; it got %d at %s", a.status.seq, format(a.at))
		}
	}
	return before + after
}

// wasToldOfGap reports whether a gap report excuses the loss of s. A report that blames retention
// excuses nothing if all statuses are still stored.
func (r *record) wasToldOfGap(w *watch, s *published) bool {
	return slices.ContainsFunc(w.gaps, func(g gap) bool {
		if g.category != "" && g.category != s.category {
			return false
		}
		if g.first == 0 {
			return s.sent < g.at
		}
		first := g.first
		// A lagging replica names an older first sequence, but the report still marks the gap's place.
		if next := slices.IndexFunc(w.arrivals, func(a arrival) bool { return a.at >= g.at }); r.replicated && next >= 0 {
			first = max(first, w.arrivals[next].seq)
		}
		return r.expires && s.seq < first
	})
}

func (r *record) checkPageRecovery(w *watch) (at moment, problem string) {
	if w.page.link.pinned != nil {
		return 0, ""
	}
	seen := map[*published]bool{}
	var progress []moment
	for _, a := range w.arrivals {
		if !seen[a.status] {
			progress = append(progress, a.at)
		}
		seen[a.status] = true
	}
	return r.checkRecovery(w.page.link, w.page.opened, min(w.released, r.end), progress)
}

// checkRecovery looks for a minute between from and to with neither progress nor a new fault.
func (r *record) checkRecovery(l *link, from, to moment, progress []moment) (at moment, problem string) {
	events := slices.Concat(progress, r.nodeFaults, l.faults, []moment{to})
	slices.Sort(events)
	last := from
	for _, next := range events {
		if next <= from || next > to {
			continue
		}
		if next-last > recoveryLimit {
			return last + recoveryLimit, fmt.Sprintf("made no progress from %s to %s", format(last), format(next))
		}
		last = next
	}
	return 0, ""
}
