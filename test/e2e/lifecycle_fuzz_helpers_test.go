package e2e

import (
	"context"
	"fmt"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/status"
)

func runLifecycle(t *testing.T, apps *fuzzApps, input []byte) {
	in := &fuzzInput{rest: input}
	l := newLifecycleModel(t, apps.get(t, in.next()%4 == 3), in)
	for n := 0; n < maxLifecycleOps && !in.done(); n++ {
		l.step()
	}
	l.checkQuiescent()
	l.finish()
}

// maxLifecycleOps is the maximum number of operations per run.
const maxLifecycleOps = 64

// fuzzInput yields the input byte by byte, and zeros after its end.
type fuzzInput struct{ rest []byte }

func (s *fuzzInput) done() bool { return len(s.rest) == 0 }

func (s *fuzzInput) next() int {
	if len(s.rest) == 0 {
		return 0
	}
	b := s.rest[0]
	s.rest = s.rest[1:]
	return int(b)
}

func newLifecycleModel(t testing.TB, a *fuzzApp, in *fuzzInput) *lifecycleModel {
	a.runs++
	l := &lifecycleModel{t: t, app: a, in: in, round: 1, tick: 1, texts: map[string]*modelStatus{}, stored: map[string][]*modelStatus{}, unstableQueues: map[string]int{}}
	for i := range l.users {
		u := &modelUser{id: status.UserID(fmt.Sprintf("u%d-%d", i, a.runs))}
		for j := range u.tokens {
			u.tokens[j] = a.token(t, u.id, time.Hour+time.Duration(j)*time.Minute)
		}
		l.users[i] = u
	}
	members := [3][3]bool{{true, true, false}, {false, true, true}, {true, false, true}}
	for i := range l.convs {
		l.convs[i] = &modelConversation{id: status.ConversationID(fmt.Sprintf("c%d-%d", i, a.runs)), members: members[i]}
	}
	l.create(0)
	l.create(1)
	t.Cleanup(func() {
		for _, b := range l.tabs {
			if b != nil {
				_ = b.conn.Close()
			}
		}
		for _, b := range l.old {
			_ = b.conn.Close()
		}
	})
	return l
}

func (l *lifecycleModel) create(conv int) {
	l.log("create %d", conv)
	l.change(conv, func(c *modelConversation) {
		r := admin.CreateRequest{ID: c.id, Owner: "owner"}
		for u, isMember := range c.members {
			if isMember {
				r.Members = append(r.Members, l.users[u].id)
			}
		}
		_, err := l.app.admin.Create(context.Background(), r)
		l.dumpOnError(err)
		c.exists, c.changed = true, l.round
		c.clearCustom(l.round)
	})
}

func (l *lifecycleModel) remove(conv int) {
	l.log("delete %d", conv)
	l.change(conv, func(c *modelConversation) {
		c.everDeleted = true
		_, err := l.app.admin.Delete(context.Background(), c.id)
		l.dumpOnError(err)
		c.exists, c.changed = false, l.round
		c.clearCustom(l.round)
	})
}

// step performs one operation. The first cases use only a few byte values, so that the saved
// corpus keeps its meaning.
func (l *lifecycleModel) step() {
	choice := l.in.next()
	op, rare := choice%32, choice/32
	switch {
	case op == 0 && rare == 7:
		l.connectWithShortToken(l.slot())
	case op == 23 && rare == 7:
		l.kickCalloutConn(l.slot())
	case op == 24 && rare == 7:
		l.toggleCategory()
	case (op == 25 || op == 26) && rare >= 4:
		l.awaitAcks() // determines which statuses must arrive before access ends
		if op == 25 {
			l.toggleMember()
		} else {
			l.toggleConversation()
		}
	case op < 3:
		l.connect(l.slot())
	case op < 10:
		l.subscribe(l.slot())
	case op < 13:
		l.unsubscribe(l.slot())
	case op < 18:
		l.publish()
	case op < 20:
		l.request(l.slot())
	case op < 21:
		l.renewToken(l.slot())
	case op < 22:
		l.disconnect(l.slot())
	case op < 23:
		l.reconnect(l.slot())
	case op < 24:
		l.kick()
	case op < 26:
		l.toggleMember()
	case op < 27:
		l.toggleConversation()
	case op < 28:
		l.barrier(l.slot())
	case op < 30:
		l.log("quiet")
		l.checkQuiescent()
	case op < 31:
		l.misbehave(l.slot())
	default:
		l.subscribeTwice(l.slot())
	}
}

func (l *lifecycleModel) toggleConversation() {
	if c := l.in.next() % len(l.convs); l.convs[c].exists {
		l.remove(c)
	} else {
		l.create(c)
	}
}

func (l *lifecycleModel) slot() int { return l.in.next() % len(l.tabs) }

// write sends lines to the gateway, framed as the input chooses.
func (l *lifecycleModel) write(b *modelClient, lines ...string) {
	choice := l.in.next()
	b.send(choice%4, 1+choice/4%24, lines...)
}

// tab returns the slot's client, connecting it if necessary.
func (l *lifecycleModel) tab(slot int) *modelClient {
	if l.tabs[slot] == nil {
		l.open(slot, slot%len(l.users), 0, "", true)
	}
	return l.tabs[slot]
}

func (l *lifecycleModel) connect(slot int) {
	choice := l.in.next()
	if l.tabs[slot] != nil {
		return
	}
	user, token := choice%3, choice/3%2
	join := ""
	if choice&0x40 != 0 {
		join = string(l.convs[choice/7%3].id)
	}
	l.open(slot, user, token, join, choice&0x80 == 0)
}

// shortLivedToken is a token index that selects a new token expiring within a second.
const shortLivedToken = 2

func (l *lifecycleModel) connectWithShortToken(slot int) {
	user := l.in.next() % 3
	if l.tabs[slot] == nil {
		l.open(slot, user, shortLivedToken, "", true)
	}
}

func (l *lifecycleModel) open(slot, user, token int, join string, headers bool) *modelClient {
	raw, err := dialWireClient(l.app.ws)
	l.dumpOnError(err)
	l.app.dialed++
	b := &modelClient{
		wireClient: raw, user: user, token: token, headers: headers, open: true, name: fmt.Sprintf("t%d-%d", slot, l.app.dialed),
		requests: map[string]*modelRequest{}, pubErrs: map[string]int{}, subErrs: map[string]int{},
		inbox: fmt.Sprintf("_INBOX.t%d", slot), join: -1,
	}
	l.tabs[slot] = b
	for i, c := range l.convs {
		if string(c.id) != join {
			continue
		}
		b.join = i
		switch {
		case c.lostRound[user] == l.round || !c.lostAt[user].IsZero() && c.recentlyLost(user):
			b.mayEnd = true
		case !c.admits(user):
			b.mustEnd, b.joinDenied = true, true
		}
	}
	l.log("tab %d: connect user %d token %d join %q headers %v", slot, user, token, join, headers)
	secret := "not-a-token"
	switch {
	case token == shortLivedToken:
		secret = l.app.token(l.t, l.users[user].id, time.Second)
		b.tokenExpiring = !b.mustEnd
		b.mustEnd = true // before the next quiescent point ends
	case token >= 0:
		secret = l.users[user].tokens[token]
	default:
		b.mustEnd = true
	}
	l.write(b, connectLine(b.name, secret, join, headers, slot == 4))
	l.sub(slot, &modelSub{sid: "in", subject: b.inbox + ".>", conv: -1}, true)
	return b
}

// sub writes a SUB.
func (l *lifecycleModel) sub(slot int, w *modelSub, served bool) {
	b := l.tabs[slot]
	w.got = map[string][]*modelStatus{}
	w.round, w.firstLine = l.round, len(b.linesFrom(0))
	w.state = l.predictSub(b, w, served)
	b.subs = append(b.subs, w)
	if w.counted && w.state != subRejected {
		l.users[b.user].maxChanges++
	}
	l.log("tab %d: SUB %s %s %s: %d", slot, w.subject, w.queue, w.sid, w.state)
	line := "SUB " + w.subject + " " + w.sid
	if w.queue != "" {
		line = "SUB " + w.subject + " " + w.queue + " " + w.sid
	}
	l.write(b, line)
}

// pickCategory and pickConversation are biased, so that operations collide more often.
func pickCategory(n int) string {
	weighted := []int{0, 0, 0, 0, 1, 1, 2, 3, 4, 5}
	return string(status.DefaultCategories()[weighted[n%len(weighted)]])
}

func pickConversation(n int) int { return []int{0, 0, 0, 1, 1, 2}[n%6] }

func (l *lifecycleModel) subscribe(slot int) {
	b := l.tab(slot)
	sid := fmt.Sprint(1 + l.in.next()%14)
	kind, choice := l.in.next()%24, l.in.next()
	if old := b.subBySID(sid); old != nil && (old.endLine == 0 || old.state == subUncertain) {
		return // the sid may be in use, which subscribeTwice covers
	}
	conv := pickConversation(choice)
	id := string(l.convs[conv].id)
	w := &modelSub{sid: sid, conv: conv, counted: true}
	served := true
	if choice&0x80 != 0 {
		w.queue = []string{"g1", "g1", "g1", "g2"}[choice/6%4]
	}
	switch {
	case kind < 11:
		w.subject = "status." + id + "." + pickCategory(choice/6)
	case kind < 15:
		w.subject = "status." + id + []string{".*", ".*", ".*", ".>"}[choice/3%4]
	case kind < 17:
		w.subject = "presence." + id
	case kind < 19:
		w.subject, w.counted, w.conv, w.queue = fmt.Sprintf("%s.x%d", b.inbox, choice), false, -1, ""
	case kind < 20:
		w.subject = "status." + id + ".unheard_of"
	case kind < 22:
		foreign := []string{
			">", "*.>", "*.*.*", "status.>", "status.*.*", "status.*." + pickCategory(choice/6), "submit." + id + ".engine",
			"ingest." + id + ".*", "$SYS.>", "$JS.API.>", "admin.>", "audit.>", "edge." + id + ".join",
			"gateway.token", "_INBOX_gateway.>", "_R_.>", "presence.node.*", "presence.*", "directory.>", "$KV.directory.>",
		}
		w.subject, w.counted, w.conv, served = foreign[choice%len(foreign)], false, -1, false
	case kind < 23:
		malformed := []string{
			"status." + id + ".", "status." + id + "..x", "status." + id, "." + id, "status." + id + ".a.b",
			"status." + id + ".a*", "..", "status." + id + ".Odd", "status." + id + ".*.*",
		}
		w.subject, w.counted, served = malformed[choice%len(malformed)], false, false
		w.conv = -1
	default:
		w.subject, w.counted, w.conv, served = "status.nobodys-"+id+".*", false, -1, false
	}
	l.sub(slot, w, served)
}

// subscribeTwice sends a SUB with a sid that is in use. The first subscription must remain.
func (l *lifecycleModel) subscribeTwice(slot int) {
	b := l.tab(slot)
	conv := l.in.next() % 3
	for _, w := range slices.Backward(b.subs) {
		if !w.isLive() || w.max > 0 || w.sid == "in" || b.mayEnd || b.mustEnd || w.conv >= 0 && l.convs[w.conv].recentlyLost(b.user) {
			continue
		}
		l.log("tab %d: SUB %s again", slot, w.sid)
		l.write(b, "SUB status."+string(l.convs[conv].id)+".tool "+w.sid)
		l.barrier(slot)
		return
	}
}

func (l *lifecycleModel) unsubscribe(slot int) {
	b := l.tabs[slot]
	choice := l.in.next()
	if b == nil {
		return
	}
	var held []*modelSub
	for _, w := range b.subs {
		if (w.state == subAccepted || w.state == subUncertain) && !w.unsubbed && w.sid != "in" {
			held = append(held, w)
		}
	}
	if len(held) == 0 {
		l.write(b, "UNSUB 77")
		return
	}
	w := held[choice%len(held)]
	w.required = nil
	if w.counted {
		l.users[b.user].maxChanges++
	}
	if choice&0x40 != 0 {
		w.max, w.maxTick = 1+choice/8%6, 0
		l.log("tab %d: UNSUB %s %d", slot, w.sid, w.max)
		l.write(b, fmt.Sprintf("UNSUB %s %d", w.sid, w.max))
		l.barrier(slot)
		l.tick++
		w.maxTick = l.tick
		l.tick++
		return
	}
	w.unsubbed = true
	l.log("tab %d: UNSUB %s", slot, w.sid)
	l.write(b, "UNSUB "+w.sid)
}

func (l *lifecycleModel) publish() {
	choice := l.in.next()
	conv := pickConversation(choice)
	c := l.convs[conv]
	subject := "status." + string(c.id) + "." + pickCategory(choice/6)
	unknown, moved := choice >= 0xfc, false
	switch {
	case unknown:
		subject = "status." + string(c.id) + ".unheard_of"
	case choice >= 0xf8:
		own := choice % len(c.custom)
		subject = "status." + string(c.id) + "." + customCategory(own)
		unknown, moved = !c.custom[own].exists, c.custom[own].changed == l.round
	}
	for n := 1 + l.in.next()%12; n > 0; n-- {
		l.tick++
		text := fmt.Sprint("s", len(l.texts))
		s := &modelStatus{subject: subject, conv: conv, tick: l.tick, round: l.round, at: time.Now(), queues: map[string]int{}, unknown: unknown}
		s.mustFail = !moved && (unknown || !c.exists && c.changed != l.round)
		s.mustSucceed = !moved && !unknown && c.exists && c.changed != l.round
		l.texts[text] = s
		m := nats.NewMsg(subject)
		m.Header.Set("Nats-Msg-Id", text)
		m.Data = fmt.Appendf(nil, `{"text":%q}`, text)
		var err error
		s.ack, err = l.app.js.PublishMsgAsync(m)
		l.dumpOnError(err)
		l.unacked = append(l.unacked, s)
		if n == 3 { // a retry of the same status changes nothing
			again, err := l.app.js.PublishMsgAsync(m)
			l.dumpOnError(err)
			_ = again
		}
	}
	l.log("publish on %s to s%d", subject, len(l.texts)-1)
}

// request sends a join or presence request.
func (l *lifecycleModel) request(slot int) {
	b := l.tab(slot)
	choice := l.in.next()
	conv := choice % 3
	c := l.convs[conv]
	verb := []string{"join", "presence"}[choice/3%2]
	a := &modelRequest{subject: "edge." + string(c.id) + "." + verb}
	if !b.mayEnd && !b.mustEnd && c.lostRound[b.user] != l.round && (c.lostAt[b.user].IsZero() || !c.recentlyLost(b.user)) {
		a.mustSucceed, a.mustFail = c.admits(b.user), !c.admits(b.user)
	}
	reply := b.nextReplySubject()
	b.requests[reply] = a
	l.log("tab %d: ask %s", slot, a.subject)
	body := ""
	if choice&0x40 != 0 {
		body = "{}"
	}
	l.write(b, fmt.Sprintf("PUB %s %s %d", a.subject, reply, len(body)), body)
}

// renewToken sends a new token, which may be invalid.
func (l *lifecycleModel) renewToken(slot int) {
	b := l.tab(slot)
	choice := l.in.next()
	a := &modelRequest{subject: "gateway.token"}
	secret := ""
	switch {
	case choice%4 == 0:
		secret, a.mustFail = "not-a-token", true
	case choice%4 == 1:
		secret, a.mustFail = l.users[(b.user+1)%3].tokens[choice/4%2], true
	default:
		b.token = choice / 4 % 2
		secret, a.mustSucceed = l.users[b.user].tokens[b.token], true
	}
	if b.mayEnd || b.mustEnd {
		a.mustSucceed, a.mustFail = false, false
	}
	reply := b.nextReplySubject()
	b.requests[reply] = a
	if b.tokenExpiring && choice%4 > 1 {
		b.renewal = reply
	}
	l.log("tab %d: fresh token %d", slot, choice%8)
	l.write(b, fmt.Sprintf("PUB gateway.token %s %d", reply, len(secret)), secret)
}

func (l *lifecycleModel) disconnect(slot int) {
	choice := l.in.next()
	b := l.tabs[slot]
	if b == nil {
		return
	}
	l.log("tab %d: leave %d", slot, choice%4)
	b.closedByClient = true
	if choice%4 == 0 {
		b.writeRaw([]byte{0x82, 0xfe, 0x01}) // half a header
	}
	if choice%4 == 1 {
		b.unsent = append(b.unsent, "PUB edge.x"...)
		b.send(oneFrame, 0)
	}
	b.disconnect(choice%4 == 3)
	l.markClosed(b)
}

// reconnect disconnects and immediately reconnects with the same subscriptions.
func (l *lifecycleModel) reconnect(slot int) {
	choice := l.in.next()
	b := l.tabs[slot]
	if b == nil || b.mustEnd {
		return
	}
	l.log("tab %d: reconnect", slot)
	b.closedByClient = true
	b.disconnect(choice%2 == 0)
	l.markClosed(b)
	l.open(slot, b.user, b.token, "", b.headers)
	for _, w := range b.subs {
		if w.isLive() && w.sid != "in" {
			l.sub(slot, &modelSub{sid: w.sid, subject: w.subject, queue: w.queue, conv: w.conv, counted: w.counted}, true)
		}
	}
}

// kick closes a user's connections through the admin service.
func (l *lifecycleModel) kick() {
	user := l.in.next() % 3
	l.log("kick user %d", user)
	_, err := l.app.admin.Kick(context.Background(), l.users[user].id, "")
	l.dumpOnError(err)
	for _, b := range l.tabs {
		if b != nil && b.user == user {
			l.markKicked(b, b.confirmed)
		}
	}
}

func (l *lifecycleModel) markKicked(b *modelClient, certain bool) {
	b.mayEnd = true
	b.mustEnd = b.mustEnd || certain
	b.tokenExpiring = b.tokenExpiring && !certain
	for _, w := range b.subs {
		if w.state == subAccepted {
			w.state = subUncertain
		}
		l.markQueueUnstable(w)
	}
	for _, a := range b.requests {
		a.mustSucceed, a.mustFail = false, false
	}
}

// kickCalloutConn makes the NATS server close one client's callout connection, with "links:
// keep".
func (l *lifecycleModel) kickCalloutConn(slot int) {
	b := l.tabs[slot]
	if b == nil || !l.app.keepLinks || b.mustEnd || b.mayEnd {
		return
	}
	for _, c := range l.convs {
		if c.lostRound[b.user] == l.round || c.gainedRound[b.user] == l.round || c.recentlyLost(b.user) {
			return // the callout connection may be about to be replaced
		}
	}
	l.barrier(slot)
	if b.isEnded() {
		return
	}
	found, err := l.app.kickCalloutConn(b.name)
	l.dumpOnError(err)
	l.log("tab %d: its link is kicked", slot)
	if !found {
		l.fatal("tab %d has no link on the server", slot)
	}
	l.markKicked(b, true)
}

// toggleCategory adds or retires a custom category.
func (l *lifecycleModel) toggleCategory() {
	choice := l.in.next()
	c := l.convs[choice%3]
	own := choice / 3 % len(c.custom)
	if !c.exists {
		return
	}
	l.log("conversation %d: category %s, %v no more", choice%3, customCategory(own), c.custom[own].exists)
	change := l.app.admin.AddCategory
	if c.custom[own].exists {
		change = l.app.admin.RetireCategory
	}
	_, err := change(context.Background(), c.id, status.Category(customCategory(own)))
	l.dumpOnError(err)
	c.custom[own].exists, c.custom[own].changed = !c.custom[own].exists, l.round
	for _, s := range l.unacked {
		if s.subject == "status."+string(c.id)+"."+customCategory(own) {
			s.mustSucceed, s.mustFail = false, false
		}
	}
}

func customCategory(n int) string { return fmt.Sprintf("own_%d", n) }

func (l *lifecycleModel) toggleMember() {
	choice := l.in.next()
	conv, user := choice%3, choice/3%3
	if !l.convs[conv].exists {
		return
	}
	l.log("conversation %d: member %d, %v no more", conv, user, l.convs[conv].members[user])
	l.change(conv, func(c *modelConversation) {
		var err error
		if c.members[user] {
			_, err = l.app.admin.Remove(context.Background(), c.id, l.users[user].id)
		} else {
			_, err = l.app.admin.Add(context.Background(), c.id, l.users[user].id)
		}
		l.dumpOnError(err)
		c.members[user] = !c.members[user]
	})
}

// barrier waits until everything that the client has sent has taken effect.
func (l *lifecycleModel) barrier(slot int) {
	b := l.tabs[slot]
	if b == nil || b.mustEnd {
		return
	}
	l.log("tab %d: barrier", slot)
	b.ping()
	if !b.awaitPong() {
		l.fatal("tab %d: no PONG", slot)
	}
	if b.isEnded() {
		return // checked at the next quiescent point
	}
	b.confirmed = true
	l.tick++
	for _, w := range b.subs {
		if w.isLive() && w.confirmedTick == 0 {
			w.confirmedTick = l.tick
		}
	}
	l.tick++
}

// misbehave sends input that makes the gateway close the connection.
func (l *lifecycleModel) misbehave(slot int) {
	choice := l.in.next() % 10
	if choice < 3 {
		if l.tabs[slot] == nil {
			l.open(slot, choice, -1, "", true)
		}
		return
	}
	b := l.tab(slot)
	l.log("tab %d: misbehave %d", slot, choice)
	b.mustEnd, b.tokenExpiring = true, false
	for _, w := range b.subs {
		l.markQueueUnstable(w)
	}
	switch choice {
	case 3:
		b.send(oneFrame, 0, connectLine("again", l.users[b.user].tokens[0], "", true, false))
	case 4:
		b.send(oneFrame, 0, "SUB")
	case 5:
		b.send(oneFrame, 0, "GET / HTTP/1.1")
	case 6:
		b.send(oneFrame, 0, "PUB edge.x.join 70000")
	case 7:
		b.send(manyFrames, 1000, "SUB "+string(make([]byte, 5000))+" 1")
	case 8:
		b.writeRaw(ws.MustCompileFrame(ws.NewBinaryFrame([]byte("PING\r\n")))) // not masked
	case 9:
		b.writeRaw([]byte{0x83, 0x80, 1, 2, 3, 4}) // reserved opcode
	}
}

// finish closes all connections and checks that nothing is leaked.
func (l *lifecycleModel) finish() {
	for i, b := range l.tabs {
		if b == nil {
			continue
		}
		b.closedByClient = true
		b.disconnect(i%2 == 0)
		l.markClosed(b)
	}
	for _, b := range l.old {
		if !b.wait(func() bool { return b.ended }) {
			l.fatal("a connection that was left does not end")
		}
		l.checkReceived(b)
	}
	for _, c := range l.convs {
		if !c.exists {
			continue
		}
		l.awaitOrDump(func() (bool, string) {
			got, err := l.app.presence(c.id)
			l.dumpOnError(err)
			return len(got) == 0, fmt.Sprintf("nobody is present: %v", got)
		})
	}
	l.awaitOrDump(func() (bool, string) {
		got, err := l.app.readMetrics()
		l.dumpOnError(err)
		for _, name := range []string{
			"statuswire_connections", "statuswire_links", "statuswire_queued_bytes",
			"statuswire_callout_queued", "statuswire_fanout_holes_failed_total", "statuswire_slow_closes_total",
			"statuswire_audit_events_lost_total",
		} {
			if n, ok := got[name]; n != 0 || !ok {
				return false, fmt.Sprintf("%s is 0 (%d, known: %v)", name, n, ok)
			}
		}
		if topics, kept := got["statuswire_fanout_topics"], got["statuswire_fanout_topics_kept"]; topics != kept {
			return false, fmt.Sprintf("nobody wants a topic (%d of %d are kept)", kept, topics)
		}
		if n := got["statuswire_credentials"]; n > l.app.tokens {
			return false, fmt.Sprintf("no more credentials than tokens: %d of %d", n, l.app.tokens)
		}
		return true, ""
	})
	l.awaitOrDump(func() (bool, string) {
		n := runtime.NumGoroutine()
		all := l.app.all
		if all.goroutines == 0 {
			all.goroutines = n
		}
		// Allow some slack: a connection starts a goroutine on its first request, whereas a
		// leak grows without bound.
		if n <= all.goroutines+24 {
			return true, ""
		}
		var stacks strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
		return false, fmt.Sprintf("%d goroutines, there were %d:\n%s", n, all.goroutines, stacks.String())
	})
}
