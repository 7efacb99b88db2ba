package natsws

import "github.com/statuswire/statuswire/internal/auth/session"

// doSub handles SUB. A refusal names the subscription and does not affect the others.
func (s *Socket) doSub(subject, queue, sid string) {
	if s.Sub(sid) != nil {
		s.sendOK() // a duplicate sid is ignored, as in nats-server
		return
	}
	if session.IsLatest(subject) {
		s.subscribeLatest(subject, queue, sid)
		return
	}
	to := s.newReceiver(subject, queue, sid)
	r, ok := s.Subscribe(&to.Subscription, s.deliveryTarget(to))
	if r.IsRefused() {
		s.refuseSub(subject, queue, r)
		return
	}
	if ok {
		s.sendOK()
	}
}

// doUnsub handles UNSUB, which is never refused.
func (s *Socket) doUnsub(sid string, maxMessages int) {
	if sub := s.Sub(sid); sub != nil {
		s.Unsubscribe(sub, maxMessages)
	}
	s.sendOK()
}
