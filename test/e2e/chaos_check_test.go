package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// guarantee is the delivery guarantee that a chaos test client expects.
type guarantee int

const (
	atLeastOnce guarantee = iota // every status in order; recent ones may repeat
	exactlyOnce                  // every status once, in order
)

// arrival is a status received by a client. n is the publisher's number, starting at 1 for each
// subject, and seq is the stream sequence.
type arrival struct{ n, seq uint64 }

// chaosClient records what one client received, in order.
type chaosClient struct {
	name      string
	kind      string
	guarantee guarantee
	subjects  []string // with wildcards expanded
	got       map[string][]arrival
	// gaps holds the highest reported first available sequence for each subject. Older statuses
	// may be missing.
	gaps   map[string]uint64
	errors []string // reported by the client itself
}

// deliveryStats sums up the checked deliveries.
type deliveryStats struct {
	clients    int
	statuses   int // expected, over all subjects and clients
	arrivals   int
	duplicates int
	missed     int // missed within a reported gap
}

func (t *deliveryStats) add(u deliveryStats) {
	t.clients += u.clients
	t.statuses += u.statuses
	t.arrivals += u.arrivals
	t.duplicates += u.duplicates
	t.missed += u.missed
}

// maxFaults limits the faults reported per client, because one cause can produce thousands.
const maxFaults = 5

// checkDeliveries compares a client's statuses with acked, which lists each subject's
// acknowledged sequences by status number. It returns a description of each fault.
func checkDeliveries(acked map[string][]uint64, c *chaosClient) (t deliveryStats, faults []string) {
	faults = slices.Clone(c.errors)
	for subject, list := range c.got {
		if !slices.Contains(c.subjects, subject) {
			faults = append(faults, fmt.Sprintf("%d statuses of %s, which it has not subscribed to", len(list), subject))
		}
	}
	t.clients = 1
	for _, subject := range c.subjects {
		u, found := checkSubject(acked[subject], c.got[subject], c.gaps[subject], c.guarantee)
		t.add(u)
		for _, text := range found {
			faults = append(faults, subject+": "+text)
		}
	}
	if more := len(faults) - maxFaults; more > 0 {
		faults = append(faults[:maxFaults], fmt.Sprintf("and %d more", more))
	}
	for i, text := range faults {
		faults[i] = c.name + ": " + text
	}
	return t, faults
}

func checkSubject(acked []uint64, got []arrival, gap uint64, mode guarantee) (t deliveryStats, faults []string) {
	t = deliveryStats{statuses: len(acked), arrivals: len(got)}
	fail := func(format string, args ...any) { faults = append(faults, fmt.Sprintf(format, args...)) }
	// missed checks that the statuses from first to last are covered by a reported gap.
	missed := func(first, last uint64) {
		for n := first; n <= last; n++ {
			if acked[n-1] >= gap {
				fail("%d to %d are lost", n, last)
				return
			}
			t.missed++
		}
	}
	seen := make([]bool, len(acked)+1)
	var newest uint64
	for _, a := range got {
		switch {
		case a.n == 0 || a.n > uint64(len(acked)):
			fail("%d, of which nothing is known", a.n)
		case a.seq != acked[a.n-1]:
			fail("%d came as sequence %d and was acknowledged as %d", a.n, a.seq, acked[a.n-1])
		case a.n > newest:
			missed(newest+1, a.n-1)
			newest, seen[a.n] = a.n, true
		case !seen[a.n]:
			fail("%d came after %d", a.n, newest)
			seen[a.n] = true
		default:
			t.duplicates++
			if mode == exactlyOnce {
				fail("%d came twice", a.n)
			}
		}
	}
	missed(newest+1, uint64(len(acked)))
	return t, faults
}

// The chaos test is only as good as its checker.
func TestCheckDeliveriesDetectsFaults(t *testing.T) {
	t.Parallel()
	const subject, other = "status.c1.engine", "status.c1.tool"
	acked := map[string][]uint64{subject: {3, 5, 8, 9, 12}, other: {4}}
	one, two, three, four, five := arrival{1, 3}, arrival{2, 5}, arrival{3, 8}, arrival{4, 9}, arrival{5, 12}
	const strict, lax = exactlyOnce, atLeastOnce
	for _, c := range []struct {
		name       string
		got        []arrival
		gap        uint64
		strict     string // prefix of the first fault; "" for none
		lax        string
		duplicates int
		missed     int
	}{
		{name: "every status exactly once", got: []arrival{one, two, three, four, five}},
		{name: "nothing received", strict: "1 to 5 are lost", lax: "1 to 5 are lost"},
		{name: "one lost at the start", got: []arrival{two, three, four, five}, strict: "1 to 1 are lost", lax: "1 to 1 are lost"},
		{name: "two lost in the middle", got: []arrival{one, four, five}, strict: "2 to 3 are lost", lax: "2 to 3 are lost"},
		{name: "one lost at the end", got: []arrival{one, two, three, four}, strict: "5 to 5 are lost", lax: "5 to 5 are lost"},
		{name: "the last one twice", got: []arrival{one, two, three, four, five, five}, strict: "5 came twice", duplicates: 1},
		{name: "replay of received statuses", got: []arrival{one, two, three, two, three, four, five}, strict: "2 came twice", duplicates: 2},
		{name: "late duplicate of an old status", got: []arrival{one, two, three, four, one, five}, strict: "1 came twice", duplicates: 1},
		{name: "two in the wrong order", got: []arrival{one, three, two, four, five}, strict: "2 to 2 are lost", lax: "2 to 2 are lost"},
		{name: "stored twice", got: []arrival{one, two, three, four, five, {5, 13}}, strict: "5 came as sequence 13 and was acknowledged as 12", lax: "5 came as sequence 13"},
		{name: "never published", got: []arrival{one, two, three, four, five, {6, 13}}, strict: "6, of which nothing is known", lax: "6, of which nothing is known"},
		{name: "a gap that was reported", got: []arrival{three, four, five}, gap: 8, missed: 2},
		{name: "a gap that was reported up to the end", gap: 13, missed: 5},
		{name: "a gap that is larger than reported", got: []arrival{four, five}, gap: 8, missed: 2, strict: "3 to 3 are lost", lax: "3 to 3 are lost"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for mode, want := range map[guarantee]string{strict: c.strict, lax: c.lax} {
				client := &chaosClient{name: "tab", kind: "tabs", guarantee: mode, subjects: []string{subject},
					got: map[string][]arrival{subject: c.got}, gaps: map[string]uint64{subject: c.gap}}
				sum, faults := checkDeliveries(acked, client)
				if sum != (deliveryStats{clients: 1, statuses: 5, arrivals: len(c.got), duplicates: c.duplicates, missed: c.missed}) {
					t.Errorf("promise %d: %+v", mode, sum)
				}
				if (want == "") != (len(faults) == 0) || want != "" && !strings.HasPrefix(faults[0], "tab: "+subject+": "+want) {
					t.Errorf("promise %d: %q, want %q", mode, faults, want)
				}
			}
		})
	}
	t.Run("one subject of two", func(t *testing.T) {
		client := &chaosClient{name: "tab", subjects: []string{subject, other}, got: map[string][]arrival{subject: {one, two, three, four, five}}}
		if _, faults := checkDeliveries(acked, client); len(faults) != 1 || faults[0] != "tab: status.c1.tool: 1 to 1 are lost" {
			t.Errorf("%q", faults)
		}
	})
	t.Run("subject without a subscription", func(t *testing.T) {
		client := &chaosClient{name: "tab", subjects: []string{other}, got: map[string][]arrival{subject: {one}, other: {{1, 4}}}}
		if _, faults := checkDeliveries(acked, client); len(faults) != 1 || faults[0] != "tab: 1 statuses of status.c1.engine, which it has not subscribed to" {
			t.Errorf("%q", faults)
		}
	})
	t.Run("client errors are reported and capped", func(t *testing.T) {
		client := &chaosClient{name: "tab", subjects: []string{subject}, got: map[string][]arrival{subject: {one, two, three, four, five}},
			errors: []string{"1", "2", "3", "4", "5", "6", "7"}}
		if _, faults := checkDeliveries(acked, client); len(faults) != maxFaults+1 || faults[maxFaults] != "tab: and 2 more" {
			t.Errorf("%q", faults)
		}
	})
}
