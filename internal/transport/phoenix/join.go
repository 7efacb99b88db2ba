package phoenix

import (
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/status"
)

// maxChannels limits the channels per socket. It matches the Phoenix default.
const maxChannels = 100

// join handles phx_join. old is the channel that has the topic now, or nil.
func (s *Socket) join(f frame, old *channel) {
	if f.joinRef == noRef && s.format.serializer() == v1 {
		f.joinRef = f.ref
	}
	// With an equal join_ref, or none, phx_close would end the new channel too.
	if old != nil && old.replace() && old.joinRef != f.joinRef && old.joinRef != noRef {
		defer old.sendEnd(eventClose)
	}
	version := s.DirectoryVersion()
	s.mu.Lock()
	failed := s.refusals.lookup(f.topic, time.Now(), version)
	s.mu.Unlock()
	if failed == nil {
		failed = s.openChannel(f)
		s.mu.Lock()
		s.refusals.record(f.topic, time.Now(), version, failed)
		s.mu.Unlock()
	}
	if failed != nil {
		s.replyError(f, failed)
	}
}

// openChannel joins the topic and replies. On failure it leaves no state behind.
func (s *Socket) openChannel(f frame) *failure {
	c, err := status.ParseConversationID(strings.TrimPrefix(f.topic, topicPrefix))
	if err != nil {
		return s.refuse("", clienterr.Refusal{Metric: metrics.RefusalConversation, Reason: err.Error()})
	}
	params, failed := parseJoinParams(f.payload)
	if failed != nil {
		return failed
	}
	ch := &channel{socket: s, conversation: c, topic: f.topic, joinRef: f.joinRef, params: params}
	if !s.register(ch) {
		return tooManyChannels()
	}
	if failed = ch.join(f); failed != nil {
		ch.end("")
		// Lost access ends a channel, and categories above a limit would fail every retry.
		if failed.Code == "not_theirs" || failed.Reason == reasonTooManyCategories {
			s.resumption.forget(c)
		}
	}
	return failed
}

func (s *Socket) register(ch *channel) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.channels) >= maxChannels {
		return false
	}
	s.channels[ch.topic] = ch
	return true
}

func (s *Socket) unregister(ch *channel) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.channels[ch.topic] == ch {
		delete(s.channels, ch.topic)
	}
}

// join runs a phx_join. It checks access before it validates the categories, because their
// names are private.
func (ch *channel) join(f frame) *failure {
	s := ch.socket
	subject := status.PresenceSubject(ch.conversation)
	previous, isRejoin := s.resumption.previous(s.Context(), ch.conversation)
	if s.IsClosing() { // the claim may be incomplete
		return unavailable()
	}
	if isRejoin {
		ch.rejoinedAt = time.Now()
	}
	// Wait for queue space, so that presence and snapshots from many rejoins do not overflow
	// it.
	if out := s.Outbox(); !out.HasCapacity() && out.WaitForCapacity(s.Context(), s, 0) != nil {
		return unavailable()
	}
	if r := s.JoinConversation(ch.conversation); r.IsRefused() {
		return s.refuse(subject, r)
	}
	known, failed := ch.knownCategories(ch.params.categories)
	if failed != nil {
		return failed
	}
	g := s.Grant()
	available := slices.DeleteFunc(append([]status.Category{}, known...), ch.denies)
	var presenceSub *clientconn.Subscription
	switch {
	case g.CanSubscribe(subject, ""):
		presenceSub = ch.subscription(subject)
	case len(available) == 0: // an external auth callout may grant categories without presence
		return s.refuse(subject, clienterr.Refusal{Metric: metrics.RefusalPermission})
	}
	op := subscribeOp{request: f, presenceSub: presenceSub, available: available, isRejoin: isRejoin}
	op.isForgotten = !isRejoin && !ch.params.from.Resumed && s.resumption.isForgotten()
	switch {
	case previous.isUndecided:
		return ch.startUndecided(op, previous.Channel, known)
	case previous.hadLeft:
		return ch.startReturning(op, previous.Channel, known)
	}
	return ch.start(op, previous.Channel, known)
}

// start subscribes a joining channel to the categories of its params and of the channel that it
// continues. Those that are not available are left out, unless the params get none at all.
func (ch *channel) start(op subscribeOp, previous checkpoint.Channel, known []status.Category) (failed *failure) {
	for _, c := range wantedCategories(previous, ch.params.categories) {
		// A retired category stays subscribed, as it does without a disconnect.
		available := slices.Contains(known, c) || slices.Contains(previous.Categories, c)
		if ch.denies(c) || !available {
			op.ignored = append(op.ignored, c)
		} else {
			op.categories = append(op.categories, c)
		}
	}
	if len(op.categories) == 0 && len(op.ignored) > 0 && len(ch.params.categories) > 0 {
		if failed := ch.requireAll(op.ignored, known); failed != nil {
			return failed
		}
		op.categories = op.ignored // add refuses them, with the grant's reason
	}
	// Later rejoins ask for the ignored categories again.
	ch.params.categories = slices.Clone(slices.DeleteFunc(ch.params.categories, func(c status.Category) bool {
		return !slices.Contains(op.categories, c) && !slices.Contains(op.available, c)
	}))
	if len(previous.Categories) > 0 && len(op.categories) > 0 && !ch.params.from.Resumed {
		ch.params.from = cursor.After(previous.Position)
		ch.owesMark = previous.AtStart
	}
	ch.firstNamed = previous.First
	failed = ch.add(op)
	if len(previous.Merged) > 0 {
		ch.merged = &mergedTabs{previous.Merged, time.Now().Add(resubscribeWindow)}
	}
	return failed
}

func (ch *channel) denies(c status.Category) bool {
	return !ch.socket.Grant().CanSubscribe(status.Subject(ch.conversation, c), "")
}

// wantedCategories returns the categories of the previous channel, changed as the join params
// have changed since.
func wantedCategories(previous checkpoint.Channel, params []status.Category) []status.Category {
	wanted := slices.DeleteFunc(slices.Clone(previous.Categories), func(c status.Category) bool {
		return slices.Contains(previous.Params, c) && !slices.Contains(params, c)
	})
	for _, c := range params {
		if !slices.Contains(previous.Params, c) && !slices.Contains(previous.Categories, c) {
			wanted = append(wanted, c)
		}
	}
	return wanted
}

// checkCategories fails unless the conversation has all the wanted categories.
func (ch *channel) checkCategories(wanted []status.Category) *failure {
	known, failed := ch.knownCategories(wanted)
	if failed != nil {
		return failed
	}
	return ch.requireAll(wanted, known)
}

func (ch *channel) requireAll(wanted, known []status.Category) *failure {
	for _, c := range wanted {
		if !slices.Contains(known, c) {
			return invalidCategories("conversation %s has no category %s", ch.conversation, status.Quote(string(c)))
		}
	}
	return nil
}

// knownCategories returns the conversation's categories. It fails if it cannot tell whether a
// wanted one exists.
func (ch *channel) knownCategories(wanted []status.Category) ([]status.Category, *failure) {
	ctx := ch.socket.Context()
	dir := ch.socket.endpoint.deps.Directory
	if finder, ok := dir.(directory.CategoryFinder); ok {
		for _, c := range wanted {
			if finder.MayFindCategory(ch.conversation, c) && !finder.FindCategory(ctx, ch.conversation, c) {
				break
			}
		}
	}
	known, err := dir.Categories(ctx, ch.conversation)
	if err != nil {
		if known = status.DefaultCategories(); ch.requireAll(wanted, known) != nil {
			return nil, unavailable()
		}
	}
	return known, nil
}
