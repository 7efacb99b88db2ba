package edge_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var pagingSeed = flag.Uint64("paging-seed", 1, "seed of TestPagingBackwardsShowsEachStatusOnceOrMarksGap")

// Every page must have all selected statuses of its range that were ever published, or mark a gap.
func TestPagingBackwardsShowsEachStatusOnceOrMarksGap(t *testing.T) {
	t.Parallel()
	for name, retention := range map[string]streams.Retention{
		"no trimming":       {},
		"stream limit":      {MaxBytes: 1 << 20},
		"per-subject limit": {MaxPerSubject: 60},
		"both limits":       {MaxBytes: 1 << 20, MaxPerSubject: 100},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &pagingScenario{
				fixture: newFixture(t, fixtureOptions{retention: retention}),
				random:  rand.New(rand.NewPCG(*pagingSeed, 0)),
				trims:   retention != streams.Retention{},
			}
			s.publish(t, s.plan(500))
			for _, filter := range pagingFilters {
				s.pageToStart(t, filter)
			}
			if s.trims && s.gaps == 0 {
				t.Error("retention removed no selected status")
			}
		})
	}
}

// pagedText is so long that the smallest stream holds about 340 statuses.
var pagedText = strings.Repeat("x", 3000)

// pagedStatus is what the filters see of a published status.
type pagedStatus struct {
	sequence        uint64
	conversation    status.ConversationID
	category        status.Category
	isHigh, isDelta bool
}

type pagingFilter struct {
	fields  string // of the request, each followed by a comma
	selects func(pagedStatus) bool
}

var pagingFilters = []pagingFilter{
	{``, func(pagedStatus) bool { return true }},
	{`"categories":["tool"],`, func(p pagedStatus) bool { return p.category == "tool" }},
	{`"categories":["engine","info"],`, func(p pagedStatus) bool { return p.category != "tool" }},
	{`"min_priority":"high",`, func(p pagedStatus) bool { return p.isHigh }},
	{`"deltas":false,`, func(p pagedStatus) bool { return !p.isDelta }},
	{`"deltas":false,"categories":["engine","tool"],`, func(p pagedStatus) bool { return !p.isDelta && p.category != "info" }},
}

type pagingScenario struct {
	*fixture
	random    *rand.Rand
	trims     bool
	published []pagedStatus // in stream order
	gaps      int           // pages that lacked a status
}

// plan chooses n statuses. The categories differ in frequency, so they are trimmed at different sequences.
func (s *pagingScenario) plan(n int) []pagedStatus {
	categories := []status.Category{"engine", "engine", "engine", "engine", "tool", "tool", "info"}
	planned := make([]pagedStatus, n)
	for i := range planned {
		p := pagedStatus{conversation: "c1", category: categories[s.random.IntN(len(categories))]}
		if s.random.IntN(5) == 0 {
			p.conversation = "c2"
		}
		p.isHigh = s.random.IntN(4) == 0
		p.isDelta = !p.isHigh && s.random.IntN(2) == 0
		planned[i] = p
	}
	return planned
}

// publish may run on another goroutine than the test.
func (s *pagingScenario) publish(t *testing.T, planned []pagedStatus) {
	for _, p := range planned {
		m := nats.NewMsg(status.IngestSubject(p.conversation, p.category))
		m.Data = fmt.Appendf(nil, `{"text":%q}`, pagedText)
		if p.isDelta {
			m.Data = fmt.Appendf(nil, `{"text":%q,"run":"r","append":"answer"}`, pagedText)
		}
		if p.isHigh {
			m.Header.Set(status.HeaderPriority, "high")
		}
		var ack struct{ Seq uint64 }
		reply, err := s.store.RequestMsg(m, testkit.WaitLimit)
		if err != nil || json.Unmarshal(reply.Data, &ack) != nil || ack.Seq == 0 {
			t.Errorf("publish: %v, %v", reply, err)
			return
		}
		p.sequence = ack.Seq
		s.published = append(s.published, p)
	}
}

// pageToStart reads pages from the newest to the oldest, each while more statuses are published.
func (s *pagingScenario) pageToStart(t *testing.T, filter pagingFilter) {
	var position string
	var before uint64
	for {
		last := 1 + s.random.IntN(60)
		fields := filter.fields + fmt.Sprintf(`"limit":%d,`, 1+s.random.IntN(80))
		page := s.readWhilePublishing(t, fields, position, last)
		if before == 0 {
			before = page.nextAfter + 1
		}
		var from uint64
		if page.hasOlder {
			from = slices.Min(append([]uint64{before}, page.sequences...))
		}
		s.check(t, page, s.selected(filter, from, before), fmt.Sprintf(`{%s%s"last":%d}`, fields, position, last))
		if !page.hasOlder {
			return
		}
		before = from
		position = fmt.Sprintf(`"epoch":%q,"before":%d,`, page.epoch, before)
	}
}

func (s *pagingScenario) readWhilePublishing(t *testing.T, fields, position string, last int) olderPage {
	planned := s.plan(s.random.IntN(25))
	var publishing sync.WaitGroup
	defer publishing.Wait()
	publishing.Go(func() { s.publish(t, planned) })
	return s.readPage(t, fields, position, last)
}

// selected returns the published statuses that the filter selects in the range [from, before).
func (s *pagingScenario) selected(filter pagingFilter, from, before uint64) (sequences []uint64) {
	for _, p := range s.published {
		if p.conversation == "c1" && p.sequence >= from && p.sequence < before && filter.selects(p) {
			sequences = append(sequences, p.sequence)
		}
	}
	return sequences
}

func (s *pagingScenario) check(t *testing.T, page olderPage, want []uint64, request string) {
	t.Helper()
	shown := slices.DeleteFunc(slices.Clone(want), func(n uint64) bool { return !slices.Contains(page.sequences, n) })
	hasGap := len(shown) < len(want)
	if hasGap {
		s.gaps++
	}
	if !slices.Equal(page.sequences, shown) || (hasGap && !page.isTruncated) || (page.isTruncated && !s.trims) {
		t.Fatalf("seed %d: %s got %+v, want %v", *pagingSeed, request, page, want)
	}
}

// Clients expect no Status-Truncated on a full first page, so the next page reports the loss.
func TestExactlyFullFirstPageLeadsToEarlierLoss(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.fill(t, 10, `{"text":"x"}`)
	if page := r.readPage(t, "", "", 10); page.hasOlder || page.isTruncated {
		t.Errorf("without a loss: %+v", page)
	}
	_, err := connect(t, r.engine, natsconf.ComponentAdmin).Request("$JS.API.STREAM.PURGE.STATUS", []byte(`{"seq":6}`), testkit.WaitLimit)
	testkit.Must(t, err)

	first := r.readPage(t, "", "", 5)
	if len(first.sequences) != 5 || !first.hasOlder || first.isTruncated {
		t.Errorf("the first page: %+v", first)
	}
	next := r.readPage(t, "", fmt.Sprintf(`"epoch":%q,"before":6,`, first.epoch), 5)
	if len(next.sequences) != 0 || next.hasOlder || !next.isTruncated {
		t.Errorf("the next page: %+v", next)
	}
	if page := r.readPage(t, "", `"after":5,`, 5); page.hasOlder || page.isTruncated {
		t.Errorf("after the loss: %+v", page)
	}
}

// olderPage is the result of a request with "last", and of those that continue its reply.
type olderPage struct {
	sequences             []uint64
	epoch                 string
	nextAfter             uint64
	hasOlder, isTruncated bool
	replies               int
}

// readPage reads one page as the protocol reference says. Each field of filter and position is
// followed by a comma.
func (r *fixture) readPage(t *testing.T, filter, position string, last int) (page olderPage) {
	t.Helper()
	for rest := fmt.Sprintf(`"last":%d`, last); ; {
		got := fetchHistory(t, r.gateway, aliceHistorySubject, "{"+filter+position+rest+"}")
		if got.err != nil {
			t.Fatalf("{%s%s%s}: %v", filter, position, rest, got.err)
		}
		end := got.last.Header
		page.replies++
		page.sequences = append(page.sequences, got.sequences()...)
		page.epoch = end.Get(status.HeaderEpoch)
		page.nextAfter = headerUint(got.last, status.HeaderNextAfter)
		page.hasOlder = page.hasOlder || end.Get(status.HeaderOlder) == "true"
		page.isTruncated = page.isTruncated || end.Get(status.HeaderTruncated) != ""
		if end.Get(status.HeaderMore) == "" {
			return page
		}
		rest = fmt.Sprintf(`"after":%d`, page.nextAfter)
	}
}
