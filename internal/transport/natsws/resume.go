package natsws

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// doSubAfter handles "SUB <subject> <sid> AFTER <position>". Only a subscription that was not
// resumed, or in a new epoch, gets a notice, which saves a write in the common case.
func (s *Socket) doSubAfter(subject, sid string, position []byte) {
	from, highest, valid := parsePosition(subject, position)
	if !valid || s.Sub(sid) != nil {
		s.doSub(subject, "", sid)
		if s.Sub(sid) != nil {
			s.sendNotResumed(subject, sid)
		}
		return
	}
	to := s.newReceiver(subject, "", sid)
	given := from.Epoch
	from.Epoch = s.epochToResumeIn(given, highest)
	switch r, ok, resumed := s.SubscribeAfter(&to.Subscription, s.deliveryTarget(to), from); {
	case r.IsRefused():
		s.refuseSub(subject, "", r)
	case ok:
		s.sendOK()
		if !resumed {
			s.sendNotResumed(subject, sid)
		} else if s.takesEpochs && from.Epoch != given {
			header := "NATS/1.0 205 New Epoch\r\n" + status.HeaderEpoch + ": " + from.Epoch + "\r\n\r\n"
			s.Outbox().Put(s.unsharedFrame(natsproto.Msg{Subject: subject, SID: sid, Header: []byte(header)}))
		}
	}
}

// epochToResumeIn returns the current epoch if a client with sequences up to highest may go on in it without
// reading the history, and otherwise the client's own.
func (s *Socket) epochToResumeIn(epoch string, highest uint64) string {
	starts := s.Starts()
	canTake := s.takesEpochs && starts.Lists(epoch) && starts.Accepts(epoch, highest)
	canKeep := s.keepsEpoch && starts.AcceptsKept(epoch, math.MaxUint64) // it does not send its highest
	if canTake || canKeep {
		return starts.Current()
	}
	return epoch
}

// sendNotResumed sends an empty message, which does not count as a delivery.
func (s *Socket) sendNotResumed(subject, sid string) {
	m := natsproto.Msg{Subject: subject, SID: sid}
	if s.variant&variantHeaders != 0 {
		m.Header = []byte("NATS/1.0 409 Not Resumed\r\n\r\n")
	}
	s.Outbox().Put(s.unsharedFrame(m))
}

// withKeptEpoch adds streampos.KeepsEpochField to a history request that has an epoch.
func withKeptEpoch(subject string, body []byte) []byte {
	c, _ := status.ConversationOf(subject)
	fields, isObject := bytes.CutPrefix(body, []byte("{"))
	if subject != status.EdgeSubject(c, status.EdgeHistory) || !isObject || !bytes.Contains(fields, []byte(`"epoch":`)) {
		return body
	}
	return slices.Concat([]byte(`{"`+streampos.KeepsEpochField+`":true,`), fields)
}

// maxSeen limits the categories of a position, as in a history request.
const maxSeen = 64

// parsePosition parses a position that has the fields of a history request. It omits the
// categories that subject does not match. highest is the highest sequence that the client has.
func parsePosition(subject string, text []byte) (p streampos.Position, highest uint64, valid bool) {
	var fields struct {
		Epoch   string            `json:"epoch"`
		After   uint64            `json:"after"`
		Seen    map[string]uint64 `json:"seen"`
		Highest uint64            `json:"highest"`
	}
	c, ok := status.ConversationOf(subject)
	if !ok || json.Unmarshal(text, &fields) != nil || fields.Epoch == "" || len(fields.Seen) > maxSeen {
		return p, 0, false
	}
	p = streampos.Position{Epoch: fields.Epoch, After: fields.After}
	for name, sequence := range fields.Seen {
		category, err := status.ParseCategory(name)
		if err != nil {
			return streampos.Position{}, 0, false
		}
		switch literal := status.Subject(c, category); {
		case literal == subject:
			p.After = max(p.After, sequence)
		case natsproto.Matches(subject, literal):
			if p.Seen == nil {
				p.Seen = map[string]uint64{}
			}
			p.Seen[literal] = sequence
		}
	}
	return p, max(fields.Highest, streampos.Position{After: fields.After, Seen: fields.Seen}.Highest()), true
}
