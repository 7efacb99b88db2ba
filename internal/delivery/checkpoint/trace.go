package checkpoint

import (
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// trace is what is known of one tab on some node: the connections that it had, and how far
// it was.
type trace struct {
	ids   []string
	marks map[string]spot
}

// joined makes one of those that have a connection in common: the browser has confirmed the
// places of all, so the higher one counts.
func joined(all []trace) []trace {
	for i := 0; i < len(all); i++ {
		for j := i + 1; j < len(all); j++ {
			if !slices.ContainsFunc(all[j].ids, func(id string) bool { return slices.Contains(all[i].ids, id) }) {
				continue
			}
			all[i] = all[i].with(all[j])
			all = slices.Delete(all, j, j+1)
			j = i // those that had nothing in common with it may have now
		}
	}
	return all
}

func (t trace) with(other trace) trace {
	both := trace{slices.Clone(t.ids), maps.Clone(t.marks)}
	for _, id := range other.ids {
		if !slices.Contains(both.ids, id) {
			both.ids = append(both.ids, id)
		}
	}
	for subject, sp := range other.marks {
		if have, ok := both.marks[subject]; ok {
			sp.Place = streampos.Higher(sp.Place, have.Place)
			sp.Subscriptions = max(sp.Subscriptions, have.Subscriptions)
			if have.until.After(sp.until) {
				sp.until = have.until
			}
		}
		both.marks[subject] = sp
	}
	return both
}

// fresh are those that count still.
func fresh(marks map[string]spot, now time.Time) map[string]spot {
	still := make(map[string]spot, len(marks))
	for subject, sp := range marks {
		if sp.until.After(now) {
			still[subject] = sp
		}
	}
	return still
}
