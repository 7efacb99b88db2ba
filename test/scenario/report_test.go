//go:build scenario

package scenario

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// event is a step of an operation or a fault.
type event struct {
	at   moment
	kind string // faultEvent, or the user, conversation or node that it is about
	text string
}

const faultEvent = "fault"

func (w *world) openLog(name string) *os.File {
	file, err := os.OpenFile(filepath.Join(w.logs, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	testkit.Must(w.t, err)
	return file
}

// trace writes a line to scenario.log, with the time of day to find it in the nodes' logs.
func (w *world) trace(text string, args ...any) {
	fmt.Fprintf(w.traceFile, "%s %9s %s\n", time.Now().Format("15:04:05.000"), format(w.now()), fmt.Sprintf(text, args...))
}

// log is like trace, for an event that a failure may print.
func (w *world) log(kind, text string, args ...any) {
	w.trace(text, args...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, event{w.now(), kind, fmt.Sprintf(text, args...)})
}

// violate records what only an operation or a client can notice.
func (w *world) violate(rule rule, about, text string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() == nil {
		w.violations = append(w.violations, violation{rule, w.now(), []string{about}, fmt.Sprintf(text, args...)})
	}
}

// One cause can lead to many violations, so a report has only the first ones.
const (
	violationsPerRule = 6
	eventsPerRule     = 25
)

// report asks the oracle, and fails the test once for each violated rule.
func (w *world) report() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end = min(w.end, w.now())
	byRule := map[rule][]violation{}
	for _, v := range w.check() {
		w.trace("VIOLATION at %s: %s", format(v.at), v.text)
		byRule[v.rule] = append(byRule[v.rule], v)
	}
	for rule, all := range byRule {
		var text strings.Builder
		for _, v := range all[:min(len(all), violationsPerRule)] {
			fmt.Fprintf(&text, "%9s %s\n", format(v.at), v.text)
		}
		// CI shows only the first and the last lines, so both have the first violation.
		first := fmt.Sprintf("at %s, %s", format(all[0].at), all[0].text)
		w.t.Errorf("%d violations of the rule that %s; first: %s\n%swhat led to the first:\n%s\nfirst violation: %s",
			len(all), rule, first, &text, w.eventsBeforeLocked(all[0]), first)
	}
	arrivals := 0
	for _, watch := range w.watches {
		arrivals += len(watch.arrivals)
	}
	fmt.Printf("%v\n%v: %d statuses, %d subscriptions, %d arrivals, operations %v\n",
		w.plan, w.now().Round(time.Second), len(w.statuses), len(w.watches), arrivals, w.operationCounts)
}

func (w *world) eventsBeforeLocked(v violation) string {
	var lines []string
	for _, e := range w.events {
		isNode := slices.ContainsFunc(w.nodes, func(n *node) bool { return n.name == e.kind })
		if e.at <= v.at && (isNode || e.kind == faultEvent || slices.Contains(v.about, e.kind)) {
			lines = append(lines, fmt.Sprintf("%9s %s", format(e.at), e.text))
		}
	}
	return strings.Join(lines[max(0, len(lines)-eventsPerRule):], "\n")
}
