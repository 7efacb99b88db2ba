//go:build e2e

package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var historySeed = flag.Uint64("history-seed", 1, "seed of TestHistoryPageShowsEachStatusOnce")

// startGuidePage runs the guide's page for NATS clients on c1, with short pauses between connections.
// token may be the URL of a token route.
func startGuidePage(t *testing.T, s *statuswire, client, address, token string) *logtest.Log {
	t.Helper()
	program, err := filepath.Abs("../node/print-manual-page.mjs")
	testkit.Must(t, err)
	run := newPageRun(t, s)
	run.Addresses = strings.NewReplacer()
	testkit.Must(t, run.Start(t, docstest.Snippet{Text: fmt.Sprintf("node %q %q %q %q", program, client, address, token)}))
	return run.Background
}

// Statuses are published while a page joins, sleeps and changes node. Its link allows two of the
// three categories. Some sleeps miss more than the 200 statuses of the history.
func TestHistoryPageShowsEachStatusOnce(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	first := c.Nodes[0].statuswire
	key := newHTTPPublisher(t, first, "c1").withKey(t, "app", "--manage-conversations", "--category", "engine", "--category", "workflow")
	link := key.newLink(t)
	service := newPublisher(t, first)
	random := rand.New(rand.NewPCG(*historySeed, 0))
	faults := rand.New(rand.NewPCG(*historySeed, 1))
	categories := []string{"engine", "workflow", "tool"}
	var granted []string // as the page prints them
	publish := func(n int) {
		for range n {
			category := categories[random.IntN(3)]
			text := fmt.Sprintf("#%d.", len(granted))
			service.publish(category, text)
			if category != "tool" {
				granted = append(granted, category+" "+text)
			}
		}
	}
	publish(400)
	for _, client := range unmodifiedClients {
		t.Run(client, func(t *testing.T) {
			node := faults.IntN(3)
			proxy := c.Nodes[node].startProxy(t)
			beforeJoin := len(granted)
			page := startGuidePage(t, first, client, proxy.Address(), link.token)
			testkit.Eventually(t, "the page has joined", func() bool {
				publish(1)
				return strings.Contains(page.String(), "#")
			})
			afterJoin := len(granted)
			for round := range 8 {
				publish(faults.IntN(20))
				proxy.SetTarget()
				proxy.Each((*proxytest.Conn).Blackhole)
				publish([]int{faults.IntN(30), 400}[round%2])
				node = (node + 1 + faults.IntN(2)) % 3
				proxy.SetTarget(c.Nodes[node].address())
				if serverNotices := faults.IntN(2) == 0; serverNotices {
					proxy.Each((*proxytest.Conn).Cut)
				} else {
					proxy.Each((*proxytest.Conn).ResetClient)
				}
				missed := granted[len(granted)-1]
				testkit.Eventually(t, "the page shows "+missed, func() bool {
					publish(1)
					return strings.Contains(page.String(), missed)
				})
			}
			var shown []string
			start := 0
			testkit.Eventually(t, "the page has caught up", func() bool {
				shown = firstShown(page.String())
				start = slices.Index(granted, shown[0])
				return len(shown) >= len(granted)-start
			})
			if start < beforeJoin-200 || start > afterJoin-200 {
				t.Fatalf("the history begins with %q; the page joined between #%d and #%d", shown[0], beforeJoin, afterJoin)
			}
			for _, category := range categories { // statuses are ordered within a subject
				if got, want := linesWith(shown, category), linesWith(granted[start:], category); !slices.Equal(got, want) {
					t.Errorf("the page shows %v, want %v", got, want)
				}
			}
			if strings.Contains(page.String(), "missing") {
				t.Error("the page warns of a gap")
			}
		})
	}
}

// firstShown omits the statuses that a page has drawn again after it has started over.
func firstShown(printed string) (shown []string) {
	for drawn := range strings.SplitSeq(printed, "starting over") {
		earlier := shown
		for _, line := range linesWith(strings.Split(drawn, "\n"), "#") {
			if !slices.Contains(earlier, line) {
				shown = append(shown, line)
			}
		}
	}
	return shown
}

func linesWith(lines []string, part string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !strings.Contains(line, part) })
}

// Without its checkpoint, the page gets the history again, and must not join it to what it has.
func TestHistoryPageStartsOverWithoutItsCheckpoint(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "resume { connections: 1 }"))
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	token := strings.TrimSpace(s.run(t, "token", "--user", "alice"))
	other, err := nats.Connect(s.WS, nats.Token(token), nats.Name(tabID), nats.Timeout(testkit.WaitLimit)) // takes the only checkpoint
	testkit.Must(t, err)
	defer other.Close()
	service := newPublisher(t, s)
	proxy := s.startProxy(t)
	page := startGuidePage(t, s, "nats.ws", proxy.Address(), token)
	for _, c := range []struct{ missed, shown int }{{1, 1}, {150, 151}, {201, 200}} {
		proxy.SetTarget()
		proxy.Each((*proxytest.Conn).Cut)
		texts := numberedTexts(fmt.Sprint("of ", c.missed), c.missed)
		service.publish("engine", texts...)
		proxy.SetTarget(s.address())
		testkit.Eventually(t, "the page has caught up", func() bool { return strings.Contains(page.String(), texts[c.missed-1]) })
		printed := page.String()
		if strings.Count(printed[strings.LastIndex(printed, "starting over"):], "engine") != c.shown {
			t.Fatalf("want %+v, but the page shows:\n%s", c, page)
		}
	}
}
