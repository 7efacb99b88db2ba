package sse

import (
	"errors"
	"net/http"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// join answers a request with what a browser is answered to edge.<c>.join, one JSON
// object: the categories, who is present, and the last status of each category.
type join struct{}

// Join reads a request for a conversation, or says what is wrong with it.
func Join(r *http.Request) (Body, error) {
	if r.URL.RawQuery != "" {
		return nil, errors.New("this endpoint takes no parameters: send the token in the Authorization header")
	}
	return join{}, nil
}

func (join) name() string        { return "http" }
func (join) contentType() string { return "application/json" }

// open implements Body.
func (join) open(s *Stream) error {
	m, err := s.join()
	if err != nil {
		return err
	}
	header, welcome := relay.Welcomed(s.Grant(), s.conversation, m.Header, m.Data)
	if refused := relay.RefusedBy(header, welcome); refused != nil {
		return clienterr.End(clienterr.CloseError(refused))
	}
	if !s.answer(append(welcome, '\n')) {
		return clienterr.End(clienterr.CloseDone())
	}
	return nil
}

// serve implements Body.
func (join) serve(s *Stream) clienterr.Closing { return written(s, clienterr.CloseAnswered(nil)) }

// shut implements Body.
func (join) shut(*Stream) {}

// farewell implements Body: the object is whole.
func (join) farewell(clienterr.Closing) []byte { return nil }

// join asks the edge, and returns the answer, which is no refusal. The error is made by
// clienterr.End.
func (s *Stream) join() (*nats.Msg, error) {
	subject := status.EdgeSubject(s.conversation, status.EdgeJoin)
	if r := s.mayAsk(subject); r.Is() {
		s.Note(subject, r)
		return nil, clienterr.End(clienterr.CloseRefused(r))
	}
	to := make(oneAnswer, 1)
	if err := s.ask(subject, nil, to); err != nil {
		return nil, err
	}
	select {
	case m := <-to:
		if refused := relay.RefusedBy(m.Header, m.Data); refused != nil {
			return nil, clienterr.End(clienterr.CloseError(refused))
		}
		if len(m.Data) == 0 { // nobody answers
			return nil, clienterr.End(clienterr.ClosePassing(clienterr.ReasonUnavailable))
		}
		return m, nil
	case <-s.Context().Done():
		return nil, clienterr.End(clienterr.CloseDone())
	}
}
