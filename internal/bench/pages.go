package bench

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// The rows of RunPages, in the order in which they are measured.
const (
	pagesSingle    = "single"     // pages one after another, on conversations not yet opened
	pagesCrowd     = "crowd"      // pages at once, on conversations not yet opened
	pagesReloadAll = "reload-all" // the crowd's conversations again
	pagesReload    = "reload"     // some of them, several times
	pagesLarge     = "large"      // a crowd on the large store
	pagesQuiet     = "quiet"      // one page on the large store, after a quiet time
)

// historyRequest is Statuswire with pages that send the history request, as @statuswire/client does.
const historyRequest = "request"

// PagesOptions configure RunPages.
type PagesOptions struct {
	Statuswire, Before, Centrifugo, Redis string // paths; a server without its path is left out

	Servers []string // of those in DefaultPages
	Rows    []string // of those in DefaultPages

	Last     int // statuses that a page asks for
	Statuses int // in each conversation of the small store
	Single   int // its conversations that are opened one after another
	Crowd    int // its other conversations, which are opened at once
	Reloaded int // conversations of the crowd that the row "reload" opens
	Reloads  int // how often it opens them

	LargeConversations int
	LargeStatuses      int           // in each conversation of the large store
	Quiet              time.Duration // how long the large store is left alone

	ProfileRow  string        // the row during which Statuswire's CPU is profiled; "" for none
	ProfileFile string        // receives the profile
	ProfileTime time.Duration // length of the profile, from the start of the row

	Log io.Writer // receives progress and the servers' logs; nil discards them
}

// DefaultPages returns the published workload.
func DefaultPages() PagesOptions {
	return PagesOptions{
		Servers: []string{Statuswire, historyRequest, Before, CentrifugoRedis, Centrifugo},
		Rows:    []string{pagesSingle, pagesCrowd, pagesReloadAll, pagesReload, pagesLarge, pagesQuiet},

		Last: 200, Statuses: 250, Single: 100, Crowd: 900, Reloaded: 200, Reloads: 5,
		LargeConversations: 500, LargeStatuses: 5000, Quiet: 2 * time.Minute,
		ProfileFile: "bin/pages.pprof", ProfileTime: 10 * time.Second,
	}
}

// Validate reports the first option that is missing or out of range.
func (o PagesOptions) Validate() error {
	all := DefaultPages()
	canProfile := slices.Contains(o.Rows, o.ProfileRow) && o.profiledServer() != ""
	return cmp.Or(
		requireStatuswire(o.Statuswire != ""),
		checkNames("server", o.Servers, all.Servers),
		checkNames("row", o.Rows, all.Rows),
		checkRange(o.Last, "statuses for a page", 1, 300), // Centrifugo's limit for a history
		checkRange(o.Statuses, "statuses", o.Last, 10_000),
		checkRange(o.LargeStatuses, "statuses in the large store's conversations", o.Last, 10_000),
		checkRange(o.Single, "single pages", 1, 10_000),
		checkRange(o.Crowd, "pages at once", 1, 1000), // more would exceed limits.handshakes
		checkRange(o.LargeConversations, "conversations in the large store", 2, 1000),
		require(min(o.Reloaded, o.Reloads) >= 1, "reloaded and reloads must be at least 1"),
		require(o.ProfileRow == "" || canProfile, "cannot profile %q: select that row, and the server statuswire or request", o.ProfileRow),
	)
}

func checkNames(kind string, names, known []string) error {
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("unknown %s %q: use %s", kind, name, strings.Join(known, ", "))
		}
	}
	return nil
}

// servers returns the selected servers whose programs are known.
func (o PagesOptions) servers() []string {
	missing := map[string]bool{
		Before:          o.Before == "",
		Centrifugo:      o.Centrifugo == "",
		CentrifugoRedis: o.Centrifugo == "" || o.Redis == "",
	}
	return slices.DeleteFunc(slices.Clone(o.Servers), func(name string) bool { return missing[name] })
}

// profiledServer returns the first selected server that runs this build, or "".
func (o PagesOptions) profiledServer() string {
	for _, name := range o.Servers {
		if name == Statuswire || name == historyRequest {
			return name
		}
	}
	return ""
}

func (o PagesOptions) hasRow(rows ...string) bool {
	return slices.ContainsFunc(rows, func(row string) bool { return slices.Contains(o.Rows, row) })
}

// PagesReport is the result of RunPages.
type PagesReport struct {
	servers []string
	figures []string // with their units, in the order of the table
	values  map[pageCell]float64
}

type pageCell struct{ figure, server string }

func (r *PagesReport) add(server, figure string, value float64) {
	if !slices.Contains(r.figures, figure) {
		r.figures = append(r.figures, figure)
	}
	r.values[pageCell{figure, server}] = value
}

// Print writes a Markdown table. Each value is followed by its ratio to Centrifugo with Redis.
func (r PagesReport) Print(w io.Writer) error {
	if len(r.figures) == 0 {
		return nil
	}
	t := newTable(w, "figure (ratio to "+CentrifugoRedis+") | "+strings.Join(r.servers, " | "))
	for _, figure := range r.figures {
		cells := []string{figure}
		for _, server := range r.servers {
			cells = append(cells, r.cell(figure, server))
		}
		t.row("%s", strings.Join(cells, " | "))
	}
	return t.Flush()
}

func (r PagesReport) cell(figure, server string) string {
	value, measured := r.values[pageCell{figure, server}]
	base := r.values[pageCell{figure, CentrifugoRedis}]
	switch {
	case !measured:
		return ""
	case base == 0 || server == CentrifugoRedis:
		return fmt.Sprintf("%.2f", value)
	}
	return fmt.Sprintf("%.2f (%.1f)", value, value/base)
}
