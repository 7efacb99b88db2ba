package phoenix

import (
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// MessagePart implements websocket.Handler.
func (s *Socket) MessagePart(part []byte) error {
	if maxBytes := s.endpoint.opts.MaxMessageBytes; len(s.message)+len(part) > maxBytes {
		return clienterr.End(clienterr.CloseTooLarge(natsproto.ErrPayloadTooLarge, maxBytes))
	}
	s.message = append(s.message, part...)
	return nil
}

// MessageEnd implements websocket.Handler.
func (s *Socket) MessageEnd(isText bool) error {
	f, err := s.format.serializer().parse(s.message, isText)
	s.message = nil
	if err != nil {
		return clienterr.End(clienterr.CloseInvalidFrame(err.Error()))
	}
	s.ws.RecordOperation()
	s.resumption.observe(f.ref)
	if err := s.throttleOperation(); err != nil {
		return err
	}
	switch {
	case s.IsClosing(): // keep reading, up to the client's close frame
	case f.topic == "phoenix" && f.event == "heartbeat":
		s.replyOK(f, struct{}{})
		s.resumption.refresh()
	case !s.requests.add(f, s.handle):
		s.replyError(f, tooManyRequests())
	}
	return nil
}

// maxThrottled is how many messages in a row may wait for limits.operations. After a
// reconnect, a client sends a join and a few requests for every channel at once; closing it
// for that would repeat forever.
const maxThrottled = 4 * maxChannels

// throttle counts the messages of one burst that had to wait.
type throttle struct {
	count int
	last  time.Time
}

// throttleOperation counts an operation, and pauses reading while the client exceeds its rate.
func (s *Socket) throttleOperation() error {
	v := s.CountOperation()
	if v.Refused() {
		if time.Since(s.throttle.last) > time.Second {
			s.throttle.count = 0
		}
		s.throttle.count++
	}
	for ; v.Refused(); v = s.CountOperation() {
		if s.throttle.count > maxThrottled || v.RetryAfter <= 0 {
			return clienterr.End(clienterr.CloseOverLimit(v))
		}
		if !pause.For(s.Context().Done(), v.RetryAfter) {
			break
		}
		s.throttle.last = time.Now()
	}
	return nil
}

// handle runs a request. Requests on the same topic run one at a time.
func (s *Socket) handle(f frame) {
	ch := s.channel(f.topic)
	switch {
	case s.IsClosing():
	case f.event == eventRestore:
		if ch != nil {
			ch.restore()
		}
	case f.event == eventDecide:
		if ch != nil {
			ch.decide()
		}
	case f.event == "phx_join" && strings.HasPrefix(f.topic, topicPrefix):
		s.join(f, ch)
	case ch == nil && f.event == "phx_leave":
		s.replyOK(f, struct{}{})
	case ch == nil:
		f.joinRef = noRef
		s.replyError(f, unmatchedTopic())
	case f.joinRef == noRef || f.joinRef == ch.joinRef: // ignore frames from an earlier join
		f.joinRef = ch.joinRef
		ch.handle(f)
	}
}
