package phoenix

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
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
	s, subject := ch.socket, status.PresenceSubject(ch.conversation)
	// Wait for queue space, so that presence and snapshots from many rejoins do not overflow
	// it.
	if out := s.Outbox(); !out.HasCapacity() && out.WaitForCapacity(s.Context(), s, 0) != nil {
		return unavailable()
	}
	if r := s.JoinConversation(ch.conversation); r.IsRefused() {
		return s.refuse(subject, r)
	}
	available, failed := ch.checkCategories(ch.params.categories)
	if failed != nil {
		return failed
	}
	g := s.Grant()
	available = slices.DeleteFunc(append([]status.Category{}, available...), func(c status.Category) bool {
		return !g.CanSubscribe(status.Subject(ch.conversation, c), "")
	})
	var presenceSub *clientconn.Subscription
	switch {
	case g.CanSubscribe(subject, ""):
		presenceSub = ch.subscription(subject)
	case len(available) == 0: // an external auth callout may grant categories without presence
		return s.refuse(subject, clienterr.Refusal{Metric: metrics.RefusalPermission})
	}
	return ch.add(subscribeOp{request: f, categories: ch.params.categories, presenceSub: presenceSub, available: available})
}

// categoryFinder is implemented by a replicated directory, which can find a category that
// another node has just added.
type categoryFinder interface {
	MayFindCategory(status.ConversationID, status.Category) bool
	FindCategory(context.Context, status.ConversationID, status.Category) bool
}

// checkCategories returns the conversation's categories, if it has all the wanted ones.
func (ch *channel) checkCategories(wanted []status.Category) ([]status.Category, *failure) {
	ctx, dir := ch.socket.Context(), ch.socket.endpoint.deps.Directory
	if finder, ok := dir.(categoryFinder); ok {
		for _, c := range wanted {
			if finder.MayFindCategory(ch.conversation, c) && !finder.FindCategory(ctx, ch.conversation, c) {
				break
			}
		}
	}
	known, err := dir.Categories(ctx, ch.conversation)
	if err != nil {
		known = status.DefaultCategories()
	}
	for _, c := range wanted {
		switch {
		case slices.Contains(known, c):
		case err != nil:
			return nil, unavailable()
		default:
			return nil, invalidCategories("conversation %s has no category %s", ch.conversation, status.Quote(string(c)))
		}
	}
	return known, nil
}
