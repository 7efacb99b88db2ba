package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// grantLag is how long access may persist after it is removed. Fuzzing and TestStressLifecycle
// lower it to the documented one second.
var grantLag = 10 * time.Second

// subState is the model's knowledge of a SUB's outcome.
type subState int

const (
	subAccepted  subState = iota // active, or will be once the gateway processes it
	subUncertain                 // racing with another operation; the next listing decides
	subRejected                  // has received or will receive an -ERR
	subEnded                     // was active and has ended
)

// modelSub is the model of one SUB.
type modelSub struct {
	sid, subject, queue string
	conv                int  // -1 for none
	counted             bool // counts as a subscription change
	round               int
	state               subState
	limited             bool // rejected because of a per-connection limit
	unsubbed            bool
	max, maxTick        int
	confirmedTick       int // statuses published after this tick must arrive; 0 if unconfirmed
	firstLine, endLine  int // range of received lines that may hold its messages; endLine 0 means open
	gotN                int
	got                 map[string][]*modelStatus
	version             uint64         // last presence version
	minErrs, maxErrs    int            // expected number of -ERR lines
	required            []*modelStatus // acknowledged before access was lost, so they must still arrive
}

func (w *modelSub) matches(subject string) bool { return natsproto.Matches(w.subject, subject) }
func (w *modelSub) key() string                 { return w.subject + " " + w.queue }
func (w *modelSub) isLive() bool                { return w.state == subAccepted && !w.unsubbed }

// categories returns the categories that the subscription certainly counts, and those that it
// possibly counts because they changed in this round.
func (l *lifecycleModel) categories(w *modelSub) (certain, possible []string) {
	tokens := strings.SplitN(w.subject, ".", 3)
	switch {
	case !w.counted || tokens[0] != "status":
		return nil, nil
	case tokens[2] != "*" && tokens[2] != ">":
		one := []string{tokens[1] + "." + tokens[2]}
		return one, one
	}
	for _, c := range status.DefaultCategories() {
		certain = append(certain, tokens[1]+"."+string(c))
	}
	possible = slices.Clone(certain)
	for i, own := range l.convs[w.conv].custom {
		name := tokens[1] + "." + customCategory(i)
		if own.exists || own.changed == l.round {
			possible = append(possible, name)
		}
		if own.exists && own.changed != l.round {
			certain = append(certain, name)
		}
	}
	return certain, possible
}

// modelRequest is the model of a client's request.
type modelRequest struct {
	subject     string
	mustFail    bool // the reply must be an error
	mustSucceed bool // the reply must not be an error
	answered    bool
}

// modelClient is a connection and its expected state.
type modelClient struct {
	*wireClient
	name           string
	user, token    int
	headers        bool
	mayEnd         bool // the gateway may close it
	mustEnd        bool
	tokenExpiring  bool   // it must end because its token expires
	renewal        string // reply subject of a token renewal, which keeps it open
	closedByClient bool   // not by the gateway
	confirmed      bool   // the login is known to have succeeded
	join           int    // the conversation that CONNECT names, -1 for none
	joinDenied     bool   // it must end because it may not join
	open           bool
	subs           []*modelSub
	checked        int
	requests       map[string]*modelRequest // by reply subject
	pubErrs        map[string]int           // -ERR for requests, by subject
	subErrs        map[string]int
	inbox          string
	replies        int
}

// isRenewed reports whether the short-lived token was replaced before it expired. The caller
// must hold mu.
func (b *modelClient) isRenewed() bool {
	return b.tokenExpiring && b.renewal != "" && slices.ContainsFunc(b.lines, func(line wireLine) bool {
		return line.subject == b.renewal && !bytes.Contains(line.body, []byte(`"error"`))
	})
}

// subBySID returns the latest SUB with the sid, or nil.
func (b *modelClient) subBySID(sid string) *modelSub {
	for _, w := range slices.Backward(b.subs) {
		if w.sid == sid {
			return w
		}
	}
	return nil
}

// subAtLine returns the SUB that a message on the given line belongs to.
func (b *modelClient) subAtLine(sid string, line int) *modelSub {
	for _, w := range slices.Backward(b.subs) {
		if w.sid == sid && w.firstLine <= line {
			return w
		}
	}
	return nil
}

type modelUser struct {
	id     status.UserID
	tokens [2]string
	// Upper bound on the counted subscription changes. A client's changes in a conversation may
	// all be part of its free first change, or count once per SUB and UNSUB.
	maxChanges int
}

const deletionText = "The conversation was deleted."

type modelConversation struct {
	id           status.ConversationID
	exists       bool
	everDeleted  bool
	members      [3]bool
	everAdmitted [3]bool
	lostAt       [3]time.Time // when each user last lost access; zero for never
	changed      int          // round of the last create or delete
	lostRound    [3]int       // round in which each user last lost access
	gainedRound  [3]int
	custom       [2]struct { // custom categories
		exists  bool
		changed int // round of the last change
	}
}

// clearCustom removes the custom categories after the conversation is created or deleted.
func (c *modelConversation) clearCustom(round int) {
	for i := range c.custom {
		if c.custom[i].exists {
			c.custom[i].exists, c.custom[i].changed = false, round
		}
	}
}

func (c *modelConversation) admits(u int) bool { return c.exists && c.members[u] }

// recentlyLost reports whether a loss of access may still take effect, even if access was
// restored since.
func (c *modelConversation) recentlyLost(u int) bool {
	return time.Since(c.lostAt[u]) < grantLag+grantLag/2
}

// modelStatus is a published status.
type modelStatus struct {
	subject     string
	conv        int
	tick        int
	round       int
	at          time.Time
	ack         nats.PubAckFuture
	unknown     bool // its category is unknown
	mustFail    bool // the server must reject it
	mustSucceed bool // the server must accept it
	seq         uint64
	refused     bool
	position    int // index among its subject's statuses
	queues      map[string]int
}

// lifecycleModel is the state of one fuzz run.
type lifecycleModel struct {
	t     testing.TB
	app   *fuzzApp
	in    *fuzzInput
	users [3]*modelUser
	convs [3]*modelConversation
	tabs  [5]*modelClient
	old   []*modelClient // closed by the test, but possibly still being read
	round int
	tick  int

	texts          map[string]*modelStatus
	unacked        []*modelStatus
	stored         map[string][]*modelStatus // by subject, in the stream's order
	unstableQueues map[string]int            // by queue group, the last round in which a member's connection ended
	trace          []string
}

func (l *lifecycleModel) log(format string, args ...any) {
	l.trace = append(l.trace, fmt.Sprintf("%d: ", l.round)+fmt.Sprintf(format, args...))
}

// fatal fails the test with a trace of all operations.
func (l *lifecycleModel) fatal(format string, args ...any) {
	l.t.Helper()
	var errs []string
	for i, b := range l.tabs {
		if b == nil {
			continue
		}
		for _, line := range b.linesFrom(0) {
			if line.verb == "-ERR" {
				errs = append(errs, fmt.Sprintf("tab %d: %s", i, line.text))
			}
		}
	}
	l.t.Fatalf("%s\n\nafter\n%s\n\nerrors\n%s", fmt.Sprintf(format, args...), strings.Join(l.trace, "\n"), strings.Join(errs, "\n"))
}

func (l *lifecycleModel) dumpOnError(err error) {
	l.t.Helper()
	if err != nil {
		l.fatal("%v", err)
	}
}

// awaitOrDump polls a condition, and fails with the trace if it is not met in time.
func (l *lifecycleModel) awaitOrDump(ok func() (bool, string)) {
	l.t.Helper()
	deadline := time.Now().Add(lifecycleTimeout)
	var met bool
	var what string
	testkit.Poll(func() bool {
		met, what = ok()
		return met || time.Now().After(deadline)
	})
	if !met {
		l.fatal("not within %v: %s", lifecycleTimeout, what)
	}
}

// predictSub returns the expected outcome of a SUB.
func (l *lifecycleModel) predictSub(b *modelClient, w *modelSub, served bool) subState {
	if b.mustEnd || b.mayEnd {
		return subUncertain
	}
	if !served {
		return subRejected
	}
	states := []subState{subAccepted}
	if w.conv >= 0 {
		c := l.convs[w.conv]
		switch {
		case c.lostRound[b.user] == l.round || !c.lostAt[b.user].IsZero() && c.recentlyLost(b.user):
			states = append(states, subUncertain)
		case !c.admits(b.user):
			return subRejected
		}
	}
	limits := l.predictLimits(b, w)
	w.limited = limits == subRejected
	return slices.Max(append(states, limits))
}

func (l *lifecycleModel) predictLimits(b *modelClient, w *modelSub) subState {
	minSubs, maxSubs := 0, 0
	certainCategories, possibleCategories := map[string]bool{}, map[string]bool{}
	for _, other := range b.subs {
		if other.state == subEnded || other.state == subRejected || other.state == subAccepted && other.unsubbed {
			continue
		}
		maxSubs++
		certain := other.isLive() && other.max == 0
		if certain {
			minSubs++
		}
		minCategories, maxCategories := l.categories(other)
		for _, c := range maxCategories {
			possibleCategories[c] = true
		}
		for _, c := range minCategories {
			if certain {
				certainCategories[c] = true
			}
		}
	}
	out := subAccepted
	switch {
	case minSubs >= fuzzSubscriptions:
		return subRejected
	case maxSubs >= fuzzSubscriptions:
		out = subUncertain
	}
	allCertain, allPossible := true, true
	nCertain, nPossible := len(certainCategories), len(possibleCategories)
	minCategories, maxCategories := l.categories(w)
	for _, c := range minCategories {
		if !certainCategories[c] {
			nCertain++
		}
		allPossible = allPossible && possibleCategories[c]
	}
	for _, c := range maxCategories {
		if !possibleCategories[c] {
			nPossible++
		}
		allCertain = allCertain && certainCategories[c]
	}
	switch {
	case allCertain || nPossible <= fuzzCategories:
	case !allPossible && nCertain > fuzzCategories:
		return subRejected
	default:
		out = subUncertain
	}
	if w.counted && l.users[b.user].maxChanges >= fuzzChanges {
		out = subUncertain
	}
	return out
}

// change applies an access change and updates the model for the affected users.
func (l *lifecycleModel) change(conv int, do func(c *modelConversation)) {
	c := l.convs[conv]
	var before [3]bool
	for u := range before {
		before[u] = c.admits(u)
	}
	existed := c.exists
	do(c)
	for _, s := range l.unacked {
		if s.conv == conv && c.exists != existed && !s.unknown {
			s.mustSucceed, s.mustFail = false, false
		}
	}
	for u := range before {
		switch after := c.admits(u); {
		case before[u] && !after:
			c.lostAt[u], c.lostRound[u] = time.Now(), l.round
			l.markUncertain(u, conv)
		case !before[u] && after:
			c.everAdmitted[u] = true
			c.gainedRound[u] = l.round
			l.markUncertain(u, conv)
		}
	}
}

// markUncertain relaxes the expectations that an access change may affect.
func (l *lifecycleModel) markUncertain(user, conv int) {
	for _, b := range l.tabs {
		if b == nil || !b.open || b.user != user {
			continue
		}
		for _, w := range b.subs {
			if w.limited && w.state == subRejected && w.round == l.round { // the SUB that used up the limit may itself be rejected
				l.markSubUncertain(b, w)
				continue
			}
			if w.conv != conv || w.state == subEnded || w.state == subRejected && w.round != l.round {
				continue
			}
			if w.state == subRejected && !strings.HasPrefix(w.subject, "status.") && !strings.HasPrefix(w.subject, "presence.") {
				continue
			}
			l.markSubUncertain(b, w)
		}
		if b.join == conv && !b.confirmed && (b.joinDenied || !b.mustEnd) {
			b.mustEnd, b.joinDenied, b.mayEnd = false, false, true
		}
		for _, a := range b.requests {
			if !a.answered && strings.HasPrefix(a.subject, "edge."+string(l.convs[conv].id)+".") {
				a.mustSucceed, a.mustFail = false, false
			}
		}
	}
}

func (l *lifecycleModel) markSubUncertain(b *modelClient, w *modelSub) {
	if w.state == subRejected && w.counted {
		l.users[b.user].maxChanges++
	}
	if w.isLive() && w.confirmedTick > 0 && w.queue == "" && w.max == 0 {
		w.required = l.requiredStatuses(w)
	}
	w.state = subUncertain
}

// requiredStatuses returns the stored statuses that w must receive.
func (l *lifecycleModel) requiredStatuses(w *modelSub) (all []*modelStatus) {
	for subject, stored := range l.stored {
		if !w.matches(subject) {
			continue
		}
		for _, s := range stored {
			if s.tick > w.confirmedTick {
				all = append(all, s)
			}
		}
	}
	return all
}

func (l *lifecycleModel) markQueueUnstable(w *modelSub) {
	if w.queue != "" {
		l.unstableQueues[w.queue] = l.round
	}
}

// awaitAcks waits for the replies to all published statuses.
func (l *lifecycleModel) awaitAcks() {
	for _, s := range l.unacked {
		select {
		case ack := <-s.ack.Ok():
			s.seq = ack.Sequence
			l.stored[s.subject] = append(l.stored[s.subject], s)
			if s.mustFail {
				l.fatal("a status on %s was accepted", s.subject)
			}
		case err := <-s.ack.Err():
			s.refused = true
			if s.mustSucceed {
				l.fatal("a status on %s was refused: %v", s.subject, err)
			}
		case <-time.After(lifecycleTimeout):
			l.fatal("a status on %s got no answer", s.subject)
		}
	}
	l.unacked = nil
	for _, all := range l.stored {
		slices.SortFunc(all, func(a, b *modelStatus) int { return int(int64(a.seq) - int64(b.seq)) })
		for i, s := range all {
			s.position = i
		}
	}
}

// checkQuiescent waits until all operations have taken effect, and compares the app with the
// model.
func (l *lifecycleModel) checkQuiescent() {
	l.tick++
	l.awaitAcks()
	for _, b := range l.tabs {
		switch {
		case b == nil:
		case b.mustEnd:
			b.send(oneFrame, 0)
		default:
			b.ping()
		}
	}
	for i, b := range l.tabs {
		if b == nil || !b.open {
			continue
		}
		if !b.mustEnd && !b.awaitPong() {
			l.fatal("tab %d: no PONG", i)
		}
		if b.mustEnd && !b.wait(func() bool { return b.ended || b.isRenewed() }) {
			l.fatal("tab %d was not closed", i)
		}
		if b.mustEnd && !b.isEnded() { // its token was renewed in time
			b.mustEnd, b.tokenExpiring = false, false
			b.ping()
			if !b.awaitPong() {
				l.fatal("tab %d: no PONG", i)
			}
		}
		if b.isEnded() {
			l.markClosed(b)
			continue
		}
		b.mayEnd, b.confirmed = false, true
	}
	for i, b := range l.tabs {
		if b != nil && b.open {
			l.compare(i, b)
		}
	}
	l.awaitDeliveries()
	l.compareErrs()
	l.comparePresence()
	l.tick++
	for _, b := range l.tabs {
		if b == nil || !b.open {
			continue
		}
		for _, w := range b.subs {
			if w.isLive() && w.confirmedTick == 0 {
				w.confirmedTick = l.tick
			}
		}
	}
	l.tick++
	l.round++
}

// markClosed updates the model after the gateway or the client has closed the connection.
func (l *lifecycleModel) markClosed(b *modelClient) {
	b.mu.Lock()
	code, reason := b.code, b.closeReason
	b.mu.Unlock()
	if !b.mayEnd && !b.mustEnd && !b.closedByClient {
		l.checkReceived(b)
		l.fatal("a tab of %s was closed: %d %q, after %q", l.users[b.user].id, code, reason, lastWireLines(b.linesFrom(0)))
	}
	b.open = false
	for _, a := range b.requests {
		a.mustSucceed, a.mustFail = false, false // the request may have arrived too late
	}
	for _, w := range b.subs {
		if w.counted && w.state == subRejected && w.round == l.round && b.closedByClient {
			l.users[b.user].maxChanges++ // it may still be processed, after access is granted
		}
		if w.state != subEnded {
			l.markQueueUnstable(w)
		}
	}
	for i := range l.tabs {
		if l.tabs[i] == b {
			l.tabs[i] = nil
		}
	}
	l.old = append(l.old, b)
}

func lastWireLines(lines []wireLine) []string {
	var out []string
	for _, l := range lines[max(0, len(lines)-4):] {
		out = append(out, l.text)
	}
	return out
}

// subscriptionList is the reply to gateway.subscriptions.
type subscriptionList struct {
	Subscriptions []struct {
		Subject, Queue, SID string
		Delivered, Max      int
	}
	Limits map[string]struct{ Limit, Used, Left int }
	line   int // index of the reply among the received lines
}

func (l *lifecycleModel) list(b *modelClient) (result subscriptionList) {
	reply := b.nextReplySubject()
	b.send(oneFrame, 0, "PUB gateway.subscriptions "+reply+" 0", "")
	from := 0
	ok := b.wait(func() bool {
		for i, line := range b.lines[from:] {
			if line.verb == "MSG" && line.subject == reply {
				result.line = from + i
				return true
			}
		}
		from = len(b.lines)
		return b.ended
	})
	if !ok {
		l.fatal("no answer to gateway.subscriptions")
	}
	if result.line == 0 {
		l.checkReceived(b)
		l.fatal("a tab was closed instead of an answer to gateway.subscriptions: %q %d %q", lastWireLines(b.linesFrom(0)), b.code, b.closeReason)
	}
	l.dumpOnError(json.Unmarshal(b.linesFrom(result.line)[0].body, &result))
	return result
}

func (b *modelClient) nextReplySubject() string {
	b.replies++
	return fmt.Sprintf("%s.%d", b.inbox, b.replies)
}

// compare checks the gateway's subscription list for the client against the model.
func (l *lifecycleModel) compare(i int, b *modelClient) {
	var got subscriptionList
	l.awaitOrDump(func() (bool, string) {
		got = l.list(b)
		for _, s := range got.Subscriptions {
			w := b.subBySID(s.SID)
			if w == nil {
				continue
			}
			if w.conv >= 0 && !l.convs[w.conv].admits(b.user) {
				if lost := l.convs[w.conv].lostAt[b.user]; time.Since(lost) > min(lifecycleTimeout/2, 30*time.Second) {
					l.fatal("tab %d: %v after access was lost it has the subscription %+v", i, time.Since(lost), s)
				}
				return false, fmt.Sprintf("tab %d loses the subscription %+v", i, s)
			}
			if s.Max > 0 && s.Delivered >= s.Max {
				return false, fmt.Sprintf("tab %d loses the subscription %+v", i, s)
			}
		}
		return true, ""
	})
	listed := map[*modelSub]bool{}
	for _, s := range got.Subscriptions {
		w := b.subBySID(s.SID)
		if w == nil || w.subject != s.Subject || w.queue != s.Queue || w.state == subEnded || w.state == subRejected || w.unsubbed {
			l.fatal("tab %d has the subscription %+v; the model says %+v", i, s, w)
		}
		if w.max != s.Max {
			l.fatal("tab %d has the subscription %+v; the model says max %d", i, s, w.max)
		}
		listed[w] = true
		if w.state == subUncertain && (w.conv < 0 || !l.convs[w.conv].recentlyLost(b.user)) {
			w.state = subAccepted
		}
	}
	for _, w := range b.subs {
		if listed[w] || w.state == subEnded {
			continue
		}
		switch {
		case w.state == subRejected:
			w.minErrs, w.maxErrs = 1, 1
		case w.state == subUncertain && !w.unsubbed && w.max == 0:
			w.minErrs, w.maxErrs = 1, 1
		case w.state == subUncertain:
			w.maxErrs = 1
		case w.unsubbed || w.max > 0: // ended as expected
		default:
			l.fatal("tab %d has lost the subscription %+v; it has %+v, errors %v", i, *w, got.Subscriptions, b.subErrs)
		}
		if w.endLine == 0 {
			w.endLine = got.line
		}
		if w.state != subRejected {
			w.state = subEnded
		}
	}
	if n := got.Limits["subscriptions"].Used; n != len(got.Subscriptions) {
		l.fatal("tab %d: %d subscriptions are counted, it has %d", i, n, len(got.Subscriptions))
	}
	l.compareCategories(i, b, got)
	u := l.users[b.user]
	if n := got.Limits["subscription_changes"].Used; n > min(u.maxChanges, fuzzChanges) {
		l.fatal("tab %d: %d subscription changes are counted, there were at most %d", i, n, u.maxChanges)
	}
}

// compareCategories checks that the gateway counts exactly the categories that the
// subscriptions cover, including those added later, and that it enforced the limit.
func (l *lifecycleModel) compareCategories(i int, b *modelClient, got subscriptionList) {
	l.awaitOrDump(func() (bool, string) {
		all, defaults := map[string]bool{}, map[string]bool{}
		for _, s := range got.Subscriptions {
			w := b.subBySID(s.SID)
			if w == nil {
				continue
			}
			_, covered := l.categories(w)
			for _, c := range covered {
				if _, category, _ := strings.Cut(c, "."); !strings.HasPrefix(category, "own_") {
					defaults[c] = true
					all[c] = true
				} else if n := int(category[len(category)-1] - '0'); l.convs[w.conv].custom[n].exists {
					all[c] = true
				}
			}
		}
		if len(defaults) > fuzzCategories {
			l.fatal("tab %d has %d categories, the limit is %d", i, len(defaults), fuzzCategories)
		}
		n := got.Limits["categories"].Used
		if n != len(all) {
			got = l.list(b)
		}
		return n == len(all), fmt.Sprintf("tab %d: %d categories are counted, it has %d: %+v", i, n, len(all), got.Subscriptions)
	})
}

// awaitDeliveries waits for all required statuses and replies.
func (l *lifecycleModel) awaitDeliveries() {
	for i, b := range l.tabs {
		if b == nil || !b.open {
			continue
		}
		for {
			l.checkReceived(b)
			missing := l.missing(b)
			if missing == "" {
				break
			}
			n := b.checked
			if !b.wait(func() bool { return len(b.lines) > n || b.ended }) {
				l.fatal("tab %d misses %s", i, missing)
			}
			if b.isEnded() {
				l.fatal("tab %d was closed, and misses %s", i, missing)
			}
		}
	}
	l.old = slices.DeleteFunc(l.old, func(b *modelClient) bool {
		l.checkReceived(b)
		return b.isEnded()
	})
	for q, subjects := range l.stableQueues() {
		for _, s := range subjects {
			l.awaitOrDump(func() (bool, string) {
				for _, b := range l.tabs {
					if b != nil && b.open {
						l.checkReceived(b)
					}
				}
				return s.queues[q] == 1, fmt.Sprintf("the group %q gets the status %d on %s", q, s.seq, s.subject)
			})
		}
	}
}

// missing describes a required status or reply that the client has not received, or returns "".
func (l *lifecycleModel) missing(b *modelClient) string {
	for _, w := range b.subs {
		for _, s := range w.required {
			if !slices.Contains(w.got[s.subject], s) {
				return fmt.Sprintf("the status %d on %s for %s %s, which was acknowledged before access was lost", s.seq, s.subject, w.subject, w.sid)
			}
		}
		if !w.isLive() || w.confirmedTick == 0 || w.queue != "" {
			continue
		}
		need := 0
		for subject, all := range l.stored {
			if !w.matches(subject) {
				continue
			}
			for _, s := range slices.Backward(all) {
				if s.tick < w.confirmedTick {
					continue
				}
				need++
				if w.max == 0 && !slices.Contains(w.got[subject], s) {
					return fmt.Sprintf("the status %d on %s for %s %s (from tick %d)", s.seq, subject, w.subject, w.sid, w.confirmedTick)
				}
			}
		}
		if w.max > 0 && w.gotN < min(need, w.max) {
			return fmt.Sprintf("%d of %d messages for %s %s", min(need, w.max)-w.gotN, w.max, w.subject, w.sid)
		}
	}
	unanswered := map[string]int{}
	for _, a := range b.requests {
		if !a.answered {
			unanswered[a.subject]++
		}
	}
	for subject, n := range unanswered {
		if n > b.pubErrs[subject] {
			return "an answer to " + subject
		}
	}
	return ""
}

// stableQueues returns the statuses that each queue group must have received, for groups in
// which no connection ended this round. Members that join, unsubscribe, reach their maximum or
// lose access must not cause a loss.
func (l *lifecycleModel) stableQueues() map[string][]*modelStatus {
	due := map[string][]*modelStatus{}
	for _, b := range l.tabs {
		if b == nil || !b.open {
			continue
		}
		for _, w := range b.subs {
			if w.queue == "" || !w.isLive() || w.max > 0 || w.confirmedTick == 0 || l.unstableQueues[w.queue] == l.round {
				continue
			}
			if w.conv >= 0 && l.convs[w.conv].recentlyLost(b.user) {
				continue
			}
			for subject, all := range l.stored {
				for _, s := range all {
					if w.matches(subject) && s.round == l.round && s.tick > w.confirmedTick {
						due[w.queue] = append(due[w.queue], s)
					}
				}
			}
		}
	}
	return due
}

// checkReceived validates the lines received since the last call.
func (l *lifecycleModel) checkReceived(b *modelClient) {
	b.mu.Lock()
	broken := b.protocolErr
	b.mu.Unlock()
	if broken != "" {
		l.fatal("on the wire: %s", broken)
	}
	for _, line := range b.linesFrom(b.checked) {
		switch line.verb {
		case "MSG":
			l.checkMsg(b, line, b.checked)
		case "-ERR":
			l.checkErr(b, line)
		}
		b.checked++
	}
}

func (l *lifecycleModel) checkMsg(b *modelClient, line wireLine, n int) {
	w := b.subAtLine(line.sid, n)
	if w == nil || w.state == subRejected || w.endLine > 0 && n > w.endLine || !w.matches(line.subject) {
		l.fatal("a message where no subscription is: %q; the model says %+v", line.text, w)
	}
	if strings.HasPrefix(line.subject, "_INBOX.") {
		l.checkReply(b, line)
		return
	}
	w.gotN++
	if strings.HasPrefix(line.subject, "presence.") {
		var a struct{ Version uint64 }
		l.dumpOnError(json.Unmarshal(line.body, &a))
		if a.Version <= w.version {
			l.fatal("presence of version %d after %d on %s", a.Version, w.version, line.subject)
		}
		w.version = a.Version
		return
	}
	var m struct{ Text string }
	l.dumpOnError(json.Unmarshal(line.body, &m))
	if m.Text == deletionText {
		if !l.convs[w.conv].everDeleted {
			l.fatal("the notice of a deletion that never was: %q", line.text)
		}
		return
	}
	s := l.texts[m.Text]
	switch {
	case s == nil || s.subject != line.subject || s.refused:
		l.fatal("a status that was not accepted came: %q %s", line.text, line.body)
	case line.headers != b.headers:
		l.fatal("headers %v for a client with headers %v: %q", line.headers, b.headers, line.text)
	case s.seq == 0:
		l.fatal("a status came that is not acknowledged: %q", line.text)
	case line.headers && line.seq != s.seq:
		l.fatal("sequence %d on the wire, acknowledged as %d: %q", line.seq, s.seq, line.text)
	}
	c := l.convs[s.conv]
	if lost := c.lostAt[b.user]; !c.everAdmitted[b.user] || !c.admits(b.user) && s.at.After(lost.Add(grantLag)) {
		l.fatal("%s got a status of %s, published %v after access was lost: %q", l.users[b.user].id, c.id, s.at.Sub(lost), line.text)
	}
	if w.max > 0 && w.gotN > w.max && w.maxTick > 0 && s.tick > w.maxTick {
		l.fatal("message %d of at most %d: %q", w.gotN, w.max, line.text)
	}
	if w.queue != "" {
		s.queues[w.queue]++
		if s.queues[w.queue] > 1 {
			l.fatal("two members of the group %q got the status %d on %s", w.queue, s.seq, s.subject)
		}
	}
	before := w.got[s.subject]
	if len(before) > 0 {
		switch p := before[len(before)-1]; {
		case p.seq >= s.seq:
			l.fatal("sequence %d after %d on %s for %s", s.seq, p.seq, s.subject, w.sid)
		case w.queue == "" && p.position+1 != s.position:
			l.fatal("sequence %d after %d on %s for %s: %d are missing between", s.seq, p.seq, s.subject, w.sid, s.position-p.position-1)
		}
	}
	w.got[s.subject] = append(before, s)
}

func (l *lifecycleModel) checkReply(b *modelClient, line wireLine) {
	a := b.requests[line.subject]
	if a == nil {
		return // a reply to gateway.subscriptions
	}
	if a.answered {
		l.fatal("a second answer to %s: %q", a.subject, line.body)
	}
	a.answered = true
	var reply struct{ Error json.RawMessage }
	l.dumpOnError(json.Unmarshal(line.body, &reply))
	if failed := reply.Error != nil; failed && a.mustSucceed || !failed && a.mustFail {
		l.fatal("answer to %s: %.300q", a.subject, line.body)
	}
}

func (l *lifecycleModel) checkErr(b *modelClient, line wireLine) {
	text := strings.TrimSuffix(strings.TrimPrefix(line.text, "-ERR '"), "'")
	if strings.Contains(text, "available") || strings.Contains(text, "cannot be") || strings.Contains(text, "could not be") {
		l.fatal("a refusal that nothing asked for: %q", text)
	}
	if rest, ok := strings.CutPrefix(text, `Permissions Violation for Subscription to "`); ok {
		subject, rest, _ := strings.Cut(rest, `"`)
		queue := ""
		if q, ok := strings.CutPrefix(rest, ` using queue "`); ok {
			queue, _, _ = strings.Cut(q, `"`)
		}
		b.subErrs[subject+" "+queue]++
		return
	}
	if rest, ok := strings.CutPrefix(text, `Permissions Violation for Publish to "`); ok {
		subject, _, _ := strings.Cut(rest, `"`)
		b.pubErrs[subject]++
		for _, a := range b.requests {
			if a.subject == subject && a.mustSucceed && !a.answered {
				l.fatal("a request was refused: %q", text)
			}
		}
		return
	}
	if !b.mustEnd && !b.mayEnd {
		l.fatal("an error that nothing asked for: %q", text)
	}
}

// compareErrs checks that each rejected or ended SUB got its -ERR.
func (l *lifecycleModel) compareErrs() {
	for i, b := range l.tabs {
		if b == nil || !b.open {
			continue
		}
		minErrs, maxErrs := map[string]int{}, map[string]int{}
		for _, w := range b.subs {
			minErrs[w.key()] += w.minErrs
			maxErrs[w.key()] += w.maxErrs
			if w.state == subUncertain {
				maxErrs[w.key()]++
			}
		}
		l.awaitOrDump(func() (bool, string) {
			l.checkReceived(b)
			for key, n := range minErrs {
				if b.subErrs[key] < n {
					return false, fmt.Sprintf("tab %d: %d errors for %q, not %d", i, b.subErrs[key], key, n)
				}
			}
			return true, ""
		})
		for key, n := range b.subErrs {
			if n > maxErrs[key] {
				l.fatal("tab %d: %d errors for %q, at most %d are right", i, n, key, maxErrs[key])
			}
		}
	}
}

// subscribedTabs counts each user's tabs that have a subscription in the conversation. A member of
// a queue group can reach its maximum at any time, because no status is due to it in particular.
func (l *lifecycleModel) subscribedTabs(conv int) map[status.UserID]int {
	isOpen := func(w *modelSub) bool {
		return w.conv == conv && w.isLive() && (w.max == 0 || w.gotN < w.max)
	}
	tabs := map[status.UserID]int{}
	for _, b := range l.tabs {
		if b == nil || !b.open {
			continue
		}
		l.checkReceived(b)
		if slices.ContainsFunc(b.subs, isOpen) {
			tabs[l.users[b.user].id]++
		}
	}
	return tabs
}

// comparePresence checks that exactly the users with a subscription are present.
func (l *lifecycleModel) comparePresence() {
	for i, c := range l.convs {
		if !c.exists {
			continue
		}
		l.awaitOrDump(func() (bool, string) {
			present := l.subscribedTabs(i)
			got, err := l.app.presence(c.id)
			l.dumpOnError(err)
			for u, user := range l.users {
				if got[user.id] != present[user.id] && !c.recentlyLost(u) {
					return false, fmt.Sprintf("presence of %s is %v, subscribed are %v", c.id, got, present)
				}
			}
			return true, ""
		})
	}
}
