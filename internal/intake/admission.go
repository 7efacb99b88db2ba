package intake

import (
	"bytes"
	"cmp"
	"time"

	"github.com/statuswire/statuswire/internal/intake/admission"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

// admitLocked reports whether p may be dispatched now. Otherwise p has been added to the backlog,
// rejected or dropped. keptSince is when the Entrance received p, or zero if p has not waited there.
func (in *receiver) admitLocked(p *ingest.Published, keptSince time.Time) bool {
	s := in.service
	stalledAt := s.opts.StalledAt()
	facts := admission.Facts{
		State:          in.state,
		Limits:         s.limits,
		IsRequest:      canReply(p),
		IsStatus:       isStatus(p.Target),
		IsBehind:       in.backlog.Has(string(p.Conversation)),
		IsAfterStall:   !stalledAt.IsZero(),
		IsStopping:     in.stop.hasBegun,
		IsCongested:    in.backlog.Len() > 0 || !s.window.Open(),
		IsOpenForLight: s.window.OpenForLight(),
		WaitingBytes:   in.backlog.Bytes(),
		WorkerBytes:    s.pendingBytes.Load() + int64(sizeOf(p)),
	}
	if facts.TrustsStream() {
		in.updateForPlainLocked(!keptSince.IsZero())
		facts.State = in.state
	}
	var competesSince time.Time
	if facts.Competes() {
		competesSince = time.Now()
		facts.IsLight = in.meter(p, competesSince)
	}

	switch admission.Decide(&facts) {
	case admission.Pass:
		return true
	case admission.Wait:
		if facts.IsAfterStall {
			in.applyLocked(admission.StreamDown, ErrStalled)
		}
		in.addToBacklog(p, facts.IsLight, cmp.Or(competesSince, stalledAt, keptSince))
	case admission.Drop:
		in.dropLocked(p)
	case admission.RejectStopping:
		in.turnAwayLocked(p)
	case admission.RejectStalled:
		s.reject(p, unavailable(ErrStalled.Error()))
	case admission.RejectPaused:
		s.reject(p, unavailable(in.pauseCause.Error()))
	case admission.RejectOverloaded:
		in.rejectOverload(p)
	}
	return false
}

// meter counts a status. It is light if its conversation or its publisher sends much less than others.
// Any other message is light, and is not counted.
//
// A NATS message does not name its sender, but the reply subjects of one client share a prefix.
func (in *receiver) meter(p *ingest.Published, now time.Time) (isLight bool) {
	if !isStatus(p.Target) {
		return true
	}
	inbox := p.Reply[:bytes.LastIndexByte(p.Reply, '.')+1]
	lightPublisher := in.publishers.Add(textenc.BorrowString(inbox), costOf(p), now)
	lightConversation := in.conversations.Add(string(p.Conversation), costOf(p), now)
	return lightConversation || lightPublisher
}

func (in *receiver) rejectOverload(p *ingest.Published) {
	s := in.service
	s.reportLoss(p, errOverloaded)
	s.rejecter.add(p.Target, p.Reply, s.beginDelay(p.Conversation, p.Category, p.Data))
	s.overload.Report(1, 0, in.backlog.Longest)
}

// dropLocked discards p without a reply.
func (in *receiver) dropLocked(p *ingest.Published) {
	in.service.counts.dropped.Add(1)
	in.service.reportOverload(p)
	in.service.reportLoss(p, errOverloaded)
	in.service.reportTurnedAway(p)
	in.service.overload.Report(0, 1, func() string { return cmp.Or(in.backlog.Longest(), string(p.Conversation)) })
}
