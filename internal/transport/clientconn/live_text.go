package clientconn

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxRunLoads is how many of a session's pending requests its subscriptions may use.
	maxRunLoads = 4
	// listedRuns is the largest page of a list.
	listedRuns = 100
)

var errNoReply = errors.New("the edge did not reply")

// runSource reads runs for text=live with the user's own requests, so the edge checks the access.
//
// It needs a grant for the history. Unlike a client's request, it needs none for every category, because
// the fan-out passes on only the parts that the subscription may receive.
type runSource struct{ session *Session }

// RunSource returns the source for fanout.TextReceiver.
func (sub *Subscription) RunSource() livetext.Source { return runSource{sub.session} }

// runLoadSlots is allocated on first use, because most sessions load nothing.
func (s *Session) runLoadSlots() chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.runLoads == nil {
		s.runLoads = make(chan struct{}, maxRunLoads)
	}
	return s.runLoads
}

// EnableLiveText sets the option of a subscription that has its own upstream. Call it before Subscribe.
func (sub *Subscription) EnableLiveText(option livetext.Option) {
	if sub.resumable() {
		sub.text = option
	}
}

// LiveText implements fanout.TextReceiver.
func (sub *Subscription) LiveText() (livetext.Option, livetext.Source) {
	return sub.text, sub.RunSource()
}

// Wants implements fanout.TextReceiver.
func (sub *Subscription) Wants(m *fanout.Message) bool {
	return natsproto.Matches(sub.subject, m.Subject) && sub.MayReceive(m.Subject)
}

// upstreamSubject is the whole conversation with text=live, which must see the events of its runs.
func (sub *Subscription) upstreamSubject() string {
	if sub.text == livetext.Off {
		return sub.subject
	}
	return status.ConversationSubjects(sub.conversation)
}

// Get implements livetext.Source.
func (r runSource) Get(ctx context.Context, c status.ConversationID, id string, withText bool) (run status.Run, err error) {
	err = r.request(ctx, c, status.RunRequest{Op: runop.Get, Run: id, Parts: &withText, Tail: withText}, &run)
	return run, err
}

// List implements livetext.Source.
func (r runSource) List(ctx context.Context, c status.ConversationID, which livetext.Selection) ([]status.Run, bool, error) {
	request := status.RunRequest{Op: runop.List, Limit: listedRuns}
	switch which {
	case livetext.OpenRuns:
		request.State = status.RunRunning + "," + status.RunWaiting
	case livetext.RunsWithoutSteps:
		request.Steps = new(false)
	}
	var reply struct {
		Runs []status.Run
		Next string
	}
	err := r.request(ctx, c, request, &reply)
	return reply.Runs, reply.Next != "", err
}

// ShowsRuns implements livetext.Source.
func (r runSource) ShowsRuns(c status.ConversationID) bool {
	return access.CanPublish(r.session.Grant(), status.EdgeSubject(c, status.EdgeRun))
}

func (r runSource) request(ctx context.Context, c status.ConversationID, request status.RunRequest, reply any) error {
	s := r.session
	slots := s.runLoadSlots()
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	mayRead := func() bool { return s.Grant().CanPublish(status.EdgeSubject(c, status.EdgeHistory)) }
	if !mayRead() {
		return livetext.ErrUnavailable
	}
	body, _ := json.Marshal(request) // always encodes
	to := make(singleReply, 1)
	if err := s.hub.deps.Relay.Forward(s, s.Grant().User, status.EdgeSubject(c, status.EdgeRun), nil, body, to); err != nil {
		return err
	}
	select {
	case m := <-to:
		switch refused := relay.ReplyError(m.Header, m.Data); {
		case !mayRead(), refused != nil && !refused.Retryable():
			return livetext.ErrUnavailable
		case refused != nil:
			return refused
		case len(m.Data) == 0:
			return errNoReply
		}
		return json.Unmarshal(m.Data, reply)
	case <-ctx.Done():
		return ctx.Err()
	}
}
