package userapi

import (
	"context"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/internal/transport/runsapi"
	"github.com/statuswire/statuswire/status"
)

// State replies as edge.<c>.join does: with the categories, the users who are present, and the
// last status of each category.
func State(s *Session) error {
	c, err := s.request.Conversation()
	if err != nil {
		return err
	}
	if _, err := httpapi.ParseQuery(s.request.URL.RawQuery); err != nil {
		return err
	}
	m, err := s.RequestJoin(c)
	if err != nil {
		return err
	}
	header, state := relay.FilterJoinReply(s.Grant(), c, m.Header, m.Data)
	if failure := relay.ReplyError(header, state); failure != nil {
		return failure
	}
	return s.reply(state)
}

// Run returns the Operation that sends op to edge.<c>.run.
func Run(op runop.Operation) Operation {
	return func(s *Session) error {
		s.request.CancelReadsWith(s.Context())
		req, err := runsapi.Read(s.request, op)
		s.request.CancelReadsWith(context.Background()) // an error is sent after the session has ended
		if err != nil {
			return err
		}
		reply, err := req.Execute((*streamedReply)(s), func(body []byte) ([]byte, error) {
			m, err := s.Request(status.EdgeSubject(req.Conversation, status.EdgeRun), body)
			if err != nil {
				return nil, err
			}
			return m.Data, nil
		})
		if err != nil {
			return err
		}
		if s.incomplete.Swap(false) { // it was streamed
			return nil
		}
		return s.reply(reply)
	}
}
