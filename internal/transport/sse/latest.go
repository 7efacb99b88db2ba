package sse

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

// latestEvents serves the user's latest feed. Its events have no ids, because every connection
// starts with the whole state.
type latestEvents struct {
	*clientconn.Subscription
	framing    framing
	heartbeat  bool          // send heartbeats as events
	categories string        // subject suffix: "" or ".engine,tool"
	complete   chan struct{} // closed by the first ready event; nil when following
}

// Latest parses a request for the latest feed.
func Latest(r *httpapi.Request) (Source, error) {
	q, err := httpapi.ParseQuery(r.URL.RawQuery, "categories", "follow", "heartbeat")
	if err != nil {
		return nil, err
	}
	categories, err := q.Categories()
	if err != nil {
		return nil, err
	}
	l := &latestEvents{}
	if len(categories) > 0 {
		l.categories = "." + q["categories"]
	}
	if l.heartbeat, err = q.Bool("heartbeat", false); err != nil {
		return nil, err
	}
	follow, err := q.Bool("follow", true)
	if !follow {
		l.complete = make(chan struct{})
	}
	return l, err
}

// open implements Source.
func (l *latestEvents) open(s *Stream) error {
	subject := status.LatestSubject(s.Grant().User) + l.categories
	l.Subscription = s.subscription(subject, "")
	l.framing = s.framing
	s.heartbeatIsEvent = l.heartbeat
	feed, r := s.SubscribeLatest(l.Subscription, l)
	if r = r.WithDefaultReason(); r.IsRefused() {
		return s.refuse(subject, r)
	}
	opening := append(appendRetry(nil, reconnectAfter()), '\n')
	if err := s.begin(s.appendHeartbeatEvent(opening)); err != nil {
		return err
	}
	feed.Start()
	return nil
}

// serve implements Source.
func (l *latestEvents) serve(s *Stream) clienterr.CloseReason {
	if l.complete == nil {
		return s.sendHeartbeats()
	}
	ctx, cancel := context.WithTimeout(s.Context(), s.endpoint.opts.PingInterval+s.endpoint.opts.PongTimeout)
	defer cancel()
	select {
	case <-l.complete:
		s.Outbox().WaitDrained(ctx)
		return clienterr.CloseNormal()
	case <-ctx.Done():
		return clienterr.CloseTransient(clienterr.ReasonUnavailable)
	}
}

// release implements Source: the feed ends with its subscription.
func (*latestEvents) release(*Stream) {}

var _ latest.RunViewer = (*latestEvents)(nil)

// Send implements latest.Sink.
func (l *latestEvents) Send(e latest.Event) {
	event := appendEvent(make([]byte, 0, len(e.JSON)+32), e.Type, strictjson.OneLine(e.JSON))
	l.Outbox().Deliver(l.Tally(), l.framing.frame(event, 0), false)
	if e.Type == latest.TypeReady && l.complete != nil {
		l.Drop() // the feed sends nothing more
		close(l.complete)
	}
}
