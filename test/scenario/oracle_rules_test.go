//go:build scenario

package scenario

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// example is a record with one page, and five statuses that were published at 10 s, 20 s and so on.
type example struct {
	*record
	watch *watch
}

func newExample() example {
	g := &generation{id: "c1", deleted: never}
	for i := range 5 {
		sent := time.Duration(i+1) * 10 * time.Second
		g.statuses = append(g.statuses, &published{text: fmt.Sprint("s", i+1), generation: g, category: "engine", sent: sent, stored: sent, seq: uint64(i + 1)})
	}
	p := &page{name: "page", user: "alice", link: &link{}}
	w := &watch{page: p, generation: g, categories: []string{"engine"}, released: never}
	return example{&record{watches: []*watch{w}, end: time.Minute, due: never}, w}
}

func (e example) receive(numbers ...int) {
	for _, n := range numbers {
		s := e.watch.generation.statuses[n-1]
		e.watch.arrivals = append(e.watch.arrivals, arrival{s, s.seq, s.sent + time.Second})
	}
}

func (e example) loseAccess(from, until moment) {
	e.watch.released = from
	e.denials = append(e.denials, &denial{user: "alice", cause: "the block", from: from, until: until})
}

// undoThirdAndFourth restores a backup that was taken while the second status was published.
func (e example) undoThirdAndFourth(pageOpened moment) {
	e.restore = &restore{backupBegan: 19 * time.Second, backupEnded: 21 * time.Second, began: 44 * time.Second, ended: 45 * time.Second}
	e.watch.page.opened = pageOpened
}

func (e example) reportGap(first uint64) {
	e.watch.gaps = append(e.watch.gaps, gap{first: first, at: 25 * time.Second})
}

// The scenario is only as good as its oracle.
func TestOracleFindsViolations(t *testing.T) {
	const second = time.Second
	all := []int{1, 2, 3, 4, 5}
	for _, c := range []struct {
		name     string
		received []int
		change   func(e example)
		want     string // part of the only violation; "" for none
	}{
		{"every status", all, nil, ""},
		{"the first is lost", all[1:], nil, "lacks 1 statuses of engine, first s1"},
		{"two in the middle are lost", []int{1, 4, 5}, nil, "lacks 2 statuses of engine, first s2"},
		{"the last is lost", all[:4], nil, "first s5"},
		{"the wrong order", []int{1, 3, 2, 4, 5}, nil, "received s2 after s3"},
		{"a replay from before the subscription", []int{4, 2, 3, 4, 5}, func(e example) { e.watch.ready = 35 * second }, "received s2 after s4"},
		{"a replay", []int{1, 2, 3, 2, 3, 4, 5}, nil, ""},
		{"a replay to our client", []int{1, 2, 2, 3, 4, 5}, func(e example) { e.watch.page.kind.exactlyOnce = true }, "received s2 twice"},
		{"stored twice", all, func(e example) { e.watch.arrivals[4].seq = 6 }, "also stored as 5"},
		{"another category", all, func(e example) { e.watch.categories = []string{"tool"} }, "has not subscribed to"},
		{"a late subscription", all[2:], func(e example) { e.watch.ready = 25 * second }, ""},
		{"no subscription", nil, func(e example) { e.watch.ready = never }, "has never subscribed"},
		{"a closed page", all[:2], func(e example) { e.watch.released = 45 * second }, ""},
		{"a hole in a closed page", []int{1, 3}, func(e example) { e.watch.released = 45 * second }, "first s2"},

		{"a reported gap", all[2:], func(e example) { e.expires = true; e.reportGap(3) }, ""},
		{"a gap that is larger than reported", all[3:], func(e example) { e.expires = true; e.reportGap(3) }, "first s3"},
		{"a gap that a lagging replica reports", all[3:], func(e example) { e.expires = true; e.replicated = true; e.reportGap(3) }, ""},
		{"a second gap after that", []int{3, 5}, func(e example) { e.expires = true; e.replicated = true; e.reportGap(2) }, "first s4"},
		{"a gap although all is stored", all[2:], func(e example) { e.reportGap(3) }, "first s1"},
		{"a loss after a warning", all[3:], func(e example) { e.reportGap(0) }, "first s3"},

		{"published just before the loss of access", all[:2], func(e example) { e.loseAccess(20*second+1, never) }, ""},
		{"published just after the loss of access", all[:2], func(e example) { e.loseAccess(20*second-1, never) }, "after the block"},
		{"received with new access", all[:2], func(e example) { e.loseAccess(15*second, 20*second+1) }, ""},
		{"never any access", all[:1], func(e example) { e.loseAccess(always, never) }, "without ever having access"},
		{"a new login", all[:1], func(e example) { e.loseAccess(15*second, never); e.watch.page.opened = 40 * second }, "opened long after"},
		{"deleted", all, func(e example) { e.watch.generation.deleted = second; e.watch.page.opened = 2 * second }, "was deleted"},

		{"a new page after a restore", []int{1, 5}, func(e example) { e.undoThirdAndFourth(46 * second) }, ""},
		{"published during the backup", []int{1, 2, 5}, func(e example) { e.undoThirdAndFourth(46 * second) }, ""},
		{"undone by a restore", []int{1, 3, 5}, func(e example) { e.undoThirdAndFourth(46 * second) }, "the restore at 45.000s undid it"},
		{"lost in a restore", []int{5}, func(e example) { e.undoThirdAndFourth(46 * second) }, "first s1"},
		{"a page that stays open in a restore", all, func(e example) { e.undoThirdAndFourth(0) }, ""},
		{"a page that a restore stops", all[:4], func(e example) { e.undoThirdAndFourth(0) }, "first s5"},

		{"a silent page", all, func(e example) { e.end = 112 * second }, "no progress from 51.000s"},
		{"a silent page after a new fault", all, func(e example) { e.end = 112 * second; e.nodeFaults = []moment{60 * second} }, ""},
		{"a silent page with one node", all, func(e example) { e.end = 112 * second; e.watch.page.link.pinned = &node{} }, ""},
		{"a silent service", all, func(e example) { e.end = 61 * second; e.services = []*service{{link: &link{name: "npm"}}} }, "npm made no progress"},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newExample()
			e.receive(c.received...)
			if c.change != nil {
				c.change(e)
			}
			got := e.check()
			if c.want == "" && len(got) == 0 {
				return
			}
			if len(got) != 1 || c.want == "" || !strings.Contains(got[0].text, c.want) {
				t.Errorf("got %v, want %q", got, c.want)
			}
		})
	}
}
